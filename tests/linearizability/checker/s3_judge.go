package main

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// One request for one key, as object_load.py records it. A version is an ETag, and "" is the absence of the object.
type objectOperation struct {
	Key      string  `json:"key"`
	Call     int64   `json:"call"`
	Return   int64   `json:"return"`
	Kind     string  `json:"kind"`     // "get", "list", "put" or "delete".
	Version  string  `json:"version"`  // That was read, or that the write leaves.
	Expected *string `json:"expected"` // The version that a conditional write requires.
	Outcome  string  `json:"outcome"`  // "done", "condition-failed" or "unknown".
}

// Each key is a register with compare-and-swap. A write with an unknown outcome never returns, so Porcupine may also
// place it after everything else, where it has no visible effect.
var objectRegister = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(objectOperation)
		if op.Kind == "get" || op.Kind == "list" {
			return op.Version == state, state
		}
		if op.Expected != nil && *op.Expected != state {
			return op.Outcome != "done", state
		}
		return op.Outcome != "condition-failed", op.Version
	},
}

func judgeObjects(history []objectOperation, timeout time.Duration) verdict {
	result := verdict{Verdict: accepted, Counts: map[string]int{}}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		if op.Outcome == "unknown" {
			op.Return = math.MaxInt64
			result.Counts["unknown"]++
		} else {
			result.Counts["completed"]++
			result.Counts[op.Kind]++
		}
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
	}
	deadline := time.Now().Add(timeout)
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		switch porcupine.CheckOperationsTimeout(objectRegister, byKey[key], max(time.Until(deadline), time.Second)) {
		case porcupine.Illegal:
			return verdict{rejected, "linearization: illegal for the key " + key, result.Counts}
		case porcupine.Unknown:
			result.Verdict, result.Reason = undecided, "linearization: timeout for the key "+key
		}
	}
	return result
}
