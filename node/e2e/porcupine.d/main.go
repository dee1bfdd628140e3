// Command check-history checks exported client histories for linearizability with Porcupine.
//
//	check-history [-model list|revocation] [-timeout 1m] [-html] FILE...
//
// It prints one line for each file: the verdict (Ok, Illegal, or Unknown after a timeout), the number of answered
// operations, the number of all operations, and the path. The exit code is 0 if every verdict is Ok, 2 if a file is
// invalid, and otherwise 1.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// operation is an element of an exported history. Input and output are left for the model to decode, because Go's
// default type for JSON numbers, float64, would round 64-bit integers.
type operation struct {
	ClientID int
	Call     int64
	Return   int64
	Input    json.RawMessage
	// Output is nil if the client received no response.
	Output   *struct{ Ok json.RawMessage }
	Metadata any
}

// specification is a model, with the function that converts exported operations to its inputs and outputs.
type specification struct {
	model  porcupine.Model
	decode func([]operation) ([]porcupine.Operation, error)
}

var specifications = map[string]specification{
	"list":       {listModel, listHistory},
	"revocation": {revocationModel, revocationHistory},
}

// check prints the verdict on one file, and returns whether its history is linearizable.
func (spec specification) check(path string, timeout time.Duration, html bool) (bool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	var exported []operation
	if err := json.Unmarshal(text, &exported); err != nil {
		return false, fmt.Errorf("not a history in the Porcupine format: %w", err)
	}
	history, err := spec.decode(exported)
	if err != nil {
		return false, err
	}
	verdict, info := porcupine.CheckOperationsVerbose(spec.model, history, timeout)
	answered := 0
	for _, op := range exported {
		if op.Output != nil {
			answered++
		}
	}
	fmt.Println(verdict, answered, len(exported), path)
	if html {
		err = porcupine.VisualizePath(spec.model, info, path+".html")
	}
	return verdict == porcupine.Ok, err
}

func main() {
	model := flag.String("model", "list", "the specification: list for the raft-rs example, revocation for Symbolon")
	timeout := flag.Duration("timeout", time.Minute, "the time limit for each file")
	html := flag.Bool("html", false, "write Porcupine's visualization of each FILE to FILE.html")
	flag.Parse()
	spec, isKnown := specifications[*model]
	if !isKnown || flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: check-history [-model list|revocation] [-timeout 1m] [-html] FILE...")
		os.Exit(2)
	}
	code := 0
	for _, path := range flag.Args() {
		ok, err := spec.check(path, *timeout, *html)
		if err != nil {
			fmt.Fprintf(os.Stderr, "check-history: %s: %v\n", path, err)
			os.Exit(2)
		}
		if !ok {
			code = 1
		}
	}
	os.Exit(code)
}
