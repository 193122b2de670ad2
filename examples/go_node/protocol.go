// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

// This file speaks docs/NODE_PROTOCOL.md. The algorithm is in node.go.

package main

import (
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
)

// An event holds the fields of every kind of event; those of other kinds stay zero.
type event struct {
	Event string
	Seq   uint64

	// start
	Node, Nodes int
	Seed        int64
	Workload    string
	Files       map[string][]byte // encoding/json reads and writes []byte as base64

	// message
	From int
	Body message

	request
}

type request struct {
	Request  uint64
	F        string
	Key      uint64
	Value    *uint64
	Expected *uint64
}

// An object is written with its keys sorted, so the same answer always has the same bytes.
type object = map[string]any

func main() {
	retryChanges := flag.Bool("retry-changes", false, "plant a bug: retry a change that may have been chosen")
	flag.Parse()

	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout) // unbuffered, and one line per value
	var n *node
	for {
		var e event
		if err := in.Decode(&e); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		switch e.Event {
		case "hello":
			must(out.Encode(hello))
			continue
		case "start":
			if e.Workload != "register" {
				log.Fatalf("this node serves the register workload, not %s", e.Workload)
			}
			n = start(e, *retryChanges)
		case "request":
			n.onRequest(e.request)
		case "message":
			n.onMessage(e.From, e.Body)
		case "timer":
			n.onTimer()
		}
		must(out.Encode(object{"seq": e.Seq, "effects": n.effects, "state": n.String()}))
		n.effects = nil
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
