package main

import (
	"encoding/json"
	"math/rand"
	"testing"

	"github.com/anishathalye/porcupine"
)

func TestVerdictsOnSmallHistories(t *testing.T) {
	const answered = `{"call":0,"return":1,"input":{"append":9007199254740993},"output":{"ok":[9007199254740993]}}`
	const unanswered = `{"call":2,"return":9,"input":{"append":7},"output":null}`
	cases := []struct {
		name, history string
		linearizable  bool
	}{
		{"stale read", answered + `,{"call":2,"return":3,"input":"read","output":{"ok":[]}}`, false},
		{"equal timestamps are concurrent", answered + `,{"call":1,"return":3,"input":"read","output":{"ok":[]}}`, true},
		{"rounded integer", answered + `,{"call":2,"return":3,"input":"read","output":{"ok":[9007199254740992]}}`, false},
		{"unanswered append applied", unanswered + `,{"call":3,"return":4,"input":"read","output":{"ok":[7]}}`, true},
		{"unanswered append lost", unanswered + `,{"call":3,"return":4,"input":"read","output":{"ok":[]}}`, true},
		{"value from the future", unanswered + `,{"call":0,"return":1,"input":"read","output":{"ok":[7]}}`, false},
	}
	for _, c := range cases {
		var exported []operation
		if err := json.Unmarshal([]byte("["+c.history+"]"), &exported); err != nil {
			t.Fatal(c.name, err)
		}
		history, err := listHistory(exported)
		if err != nil || porcupine.CheckOperations(listModel, history) != c.linearizable {
			t.Errorf("%s: expected linearizable = %t, error: %v", c.name, c.linearizable, err)
		}
	}
}

// randomHistory applies requests in order, and gives each a random interval that may contradict this order.
func randomHistory(random *rand.Rand) []porcupine.Operation {
	var history []porcupine.Operation
	state := listModel.Init()
	for at := int64(0); at < 7; at++ {
		request := listRequest{isAppend: random.Intn(3) > 0, value: uint64(random.Intn(4))}
		_, state = listModel.Step(state, request, nil)
		call := at - 3 + random.Int63n(6)
		op := porcupine.Operation{Input: request, Call: call, Return: 100}
		if random.Intn(2) == 0 {
			op.Output, op.Return = state, call+random.Int63n(3)
		}
		history = append(history, op)
	}
	return history
}

func TestBoundingUnansweredOperationsKeepsTheVerdict(t *testing.T) {
	random, verdicts := rand.New(rand.NewSource(1)), map[bool]int{}
	for i := 0; i < 5000; i++ {
		history := randomHistory(random)
		verdict := porcupine.CheckOperations(listModel, history)
		if porcupine.CheckOperations(listModel, boundUnanswered(history)) != verdict {
			t.Fatalf("the verdict %t changed for %+v", verdict, history)
		}
		verdicts[verdict]++
	}
	if min(verdicts[true], verdicts[false]) < 500 {
		t.Errorf("too few histories of one kind: %v", verdicts)
	}
}
