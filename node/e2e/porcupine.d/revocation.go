package main

import (
	"encoding/json"
	"fmt"

	"github.com/anishathalye/porcupine"
)

// tokenRequest is a revocation or an introspection of a token.
type tokenRequest struct {
	isRevocation bool
	token        string
}

// revocationModel specifies Symbolon's token revocation: a token is active until it is revoked. Each token is checked
// separately. The model applies only to scenarios in which no token expires or becomes invalid for another reason.
var revocationModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		var partitions [][]porcupine.Operation
		indices := map[string]int{}
		for _, op := range history {
			token := op.Input.(tokenRequest).token
			if _, isKnown := indices[token]; !isKnown {
				indices[token] = len(partitions)
				partitions = append(partitions, nil)
			}
			partitions[indices[token]] = append(partitions[indices[token]], op)
		}
		return partitions
	},
	Init: func() any { return true },
	Step: func(active, input, output any) (bool, any) {
		if input.(tokenRequest).isRevocation {
			return true, false
		}
		return output == active, active
	},
	DescribeOperation: func(input, output any) string {
		request := input.(tokenRequest)
		if request.isRevocation {
			return fmt.Sprintf("revoke(%s)", request.token)
		}
		return fmt.Sprintf("introspect(%s) -> %v", request.token, output)
	},
}

// revocationHistory decodes the revocations and the successful introspections of a history from symbolon-sim.
func revocationHistory(exported []operation) ([]porcupine.Operation, error) {
	var history []porcupine.Operation
	var end int64
	for _, op := range exported {
		end = max(end, op.Return)
	}
	for index, op := range exported {
		var input struct {
			Verb      string
			Arguments struct{ Revoke, Introspect string }
		}
		var output struct {
			Ok     bool
			Result struct{ Active bool }
		}
		if json.Unmarshal(op.Input, &input) != nil || input.Verb == "" {
			return nil, fmt.Errorf("operation %d: expected a request of symbolon-sim, found %s", index, op.Input)
		}
		if op.Output != nil && json.Unmarshal(op.Output.Ok, &output) != nil {
			return nil, fmt.Errorf("operation %d: expected a response of symbolon-sim, found %s", index, op.Output.Ok)
		}
		decoded := porcupine.Operation{ClientId: op.ClientID, Call: op.Call, Return: op.Return, Metadata: op.Metadata}
		switch {
		case input.Verb == "revoke":
			decoded.Input = tokenRequest{isRevocation: true, token: input.Arguments.Revoke}
			// A revocation that returned an error may still take effect.
			if !output.Ok {
				decoded.Return = end
			}
		case input.Verb == "introspect" && output.Ok:
			decoded.Input, decoded.Output = tokenRequest{token: input.Arguments.Introspect}, output.Result.Active
		default:
			continue
		}
		history = append(history, decoded)
	}
	return history, nil
}
