// The part of the linearizability test that calls other projects' code: etcd's traffic generators and validators, and
// Porcupine. It starts no node and injects no fault; linearizability_test.py does that.
//
//	checker record-etcd [-load NAME] [-serializable ENDPOINT] FILE ENDPOINT...
//	checker judge-etcd [-timeout DURATION] FILE
//	checker judge-s3 [-timeout DURATION] FILE
//
// record-etcd prints "recording" when its clients run, and stops them when its standard input ends. The judges print
// a JSON verdict as their last line. Exit status: 0 recorded or accepted, 1 rejected, 2 failure, 3 undecided.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"
)

const (
	accepted  = "accepted"
	rejected  = "rejected"
	undecided = "undecided" // The search for a linearization timed out, or a validator could not be run.
)

type verdict struct {
	Verdict string         `json:"verdict"`
	Reason  string         `json:"reason"`
	Counts  map[string]int `json:"counts"` // What the history contains, by kind.
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "checker:", err)
		os.Exit(2)
	}
}

func readJSON(path string, into any) {
	text, err := os.ReadFile(path)
	exitOn(err)
	exitOn(json.Unmarshal(text, into))
}

func announce(result verdict) {
	exitOn(json.NewEncoder(os.Stdout).Encode(result))
	os.Exit(map[string]int{accepted: 0, rejected: 1, undecided: 3}[result.Verdict])
}

func main() {
	flags := flag.NewFlagSet("checker", flag.ExitOnError)
	load := flags.String("load", "put", "the traffic generator of etcd's robustness tests")
	serializable := flags.String("serializable", "", "a control: also record serializable reads from this endpoint")
	timeout := flags.Duration("timeout", 5*time.Minute, "when to give up the search for a linearization")
	if len(os.Args) < 3 {
		exitOn(fmt.Errorf("usage: checker record-etcd|judge-etcd|judge-s3 [flags] FILE [ENDPOINT...]"))
	}
	exitOn(flags.Parse(os.Args[2:]))
	switch os.Args[1] {
	case "record-etcd":
		text, err := json.Marshal(recordEtcd(*load, flags.Args()[1:], *serializable))
		exitOn(err)
		exitOn(os.WriteFile(flags.Arg(0), text, 0o644))
	case "judge-etcd":
		var history etcdHistory
		readJSON(flags.Arg(0), &history)
		announce(judgeEtcd(history, *timeout))
	case "judge-s3":
		var history []objectOperation
		readJSON(flags.Arg(0), &history)
		announce(judgeObjects(history, *timeout))
	default:
		exitOn(fmt.Errorf("unknown command %q", os.Args[1]))
	}
}
