package main

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
)

// listRequest is a read, or an append of value.
type listRequest struct {
	isAppend bool
	value    uint64
}

// listModel specifies the replicated list of the raft-rs example. An append adds its value unless the list already
// contains it. Reads and appends return the whole list. The output of an operation without a response is nil.
var listModel = porcupine.Model{
	Init: func() any { return []uint64{} },
	Step: func(state, input, output any) (bool, any) {
		list, request := state.([]uint64), input.(listRequest)
		if request.isAppend && !slices.Contains(list, request.value) {
			list = append(slices.Clone(list), request.value)
		}
		return output == nil || slices.Equal(list, output.([]uint64)), list
	},
	Equal: func(a, b any) bool { return slices.Equal(a.([]uint64), b.([]uint64)) },
	DescribeOperation: func(input, output any) string {
		if request := input.(listRequest); request.isAppend {
			return fmt.Sprintf("append(%d) -> %v", request.value, output)
		}
		return fmt.Sprintf("read() -> %v", output)
	},
}

// listHistory decodes an exported history for listModel.
func listHistory(exported []operation) ([]porcupine.Operation, error) {
	var history []porcupine.Operation
	for index, op := range exported {
		decoded := porcupine.Operation{ClientId: op.ClientID, Call: op.Call, Return: op.Return, Metadata: op.Metadata}
		var input struct{ Append *uint64 }
		if string(op.Input) == `"read"` {
			decoded.Input = listRequest{}
		} else if json.Unmarshal(op.Input, &input) == nil && input.Append != nil {
			decoded.Input = listRequest{isAppend: true, value: *input.Append}
		} else {
			return nil, fmt.Errorf(`operation %d: expected "read" or {"append": N}, found %s`, index, op.Input)
		}
		if op.Output != nil {
			var list []uint64
			if json.Unmarshal(op.Output.Ok, &list) != nil || list == nil {
				return nil, fmt.Errorf("operation %d: expected a list of integers, found %s", index, op.Output.Ok)
			}
			decoded.Output = list
		}
		history = append(history, decoded)
	}
	return boundUnanswered(history), nil
}

// boundUnanswered removes or shortens operations without a response, because Porcupine's search is exponential in the
// number of open operations. Neither rule changes the verdict:
//
//   - A read, or an append whose value is in no response, can always be linearized last. It is removed.
//   - Once a response contains a value, appending that value has no effect. The append ends with that response.
func boundUnanswered(history []porcupine.Operation) []porcupine.Operation {
	firstSeen := map[uint64]int64{}
	for _, op := range history {
		list, _ := op.Output.([]uint64)
		for _, value := range list {
			if at, isSeen := firstSeen[value]; !isSeen || op.Return < at {
				firstSeen[value] = op.Return
			}
		}
	}
	var bounded []porcupine.Operation
	for _, op := range history {
		if op.Output == nil {
			request := op.Input.(listRequest)
			at, isSeen := firstSeen[request.value]
			if !request.isAppend || !isSeen {
				continue
			}
			op.Return = max(op.Call, at)
		}
		bounded = append(bounded, op)
	}
	return bounded
}
