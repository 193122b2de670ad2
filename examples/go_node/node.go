// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

// Command caspaxos is a replicated map for Promtact's simulator. It follows CASPaxos (Rystsov,
// 2018): each request is a round of Paxos that reads the map from a majority and writes the changed
// map to a majority.
package main

import (
	"encoding/json"
	"fmt"
	"math/rand"
)

const (
	roundTicks   = 40 // a round that takes longer has lost messages
	backoffTicks = 30
	stateFile    = "acceptor"
)

var hello = object{
	"name":          "caspaxos",
	"answer_within": 400,
	"invariants":    []string{"one map per ballot"},
	"goals":         []string{"a ballot is refused"},
}

type message struct {
	Type     string            `json:"type"`
	Ballot   int               `json:"ballot"`
	Promised int               `json:"promised,omitempty"`
	Accepted int               `json:"accepted,omitempty"`
	Map      map[uint64]uint64 `json:"map,omitempty"`
}

// An acceptor is the state that must survive a crash.
type acceptor struct {
	Promised, Accepted int
	Map                map[uint64]uint64
}

// A round is one attempt at the first request in the queue.
type round struct {
	ballot int
	awaits string // "promise", then "accepted"
	votes  map[int]bool
	newest message // the promise with the highest accepted ballot
	result any
}

type node struct {
	acceptor
	id, nodes    int
	retryChanges bool
	random       *rand.Rand
	highest      int // the highest ballot seen
	queue        []request
	round        *round
	effects      []object
}

func start(e event, retryChanges bool) *node {
	n := &node{id: e.Node, nodes: e.Nodes, retryChanges: retryChanges}
	n.random = rand.New(rand.NewSource(e.Seed))
	if data, ok := e.Files[stateFile]; ok {
		must(json.Unmarshal(data, &n.acceptor))
	}
	return n
}

func (n *node) String() string {
	return fmt.Sprintf("promised %d, accepted %d, %v", n.Promised, n.Accepted, n.Map)
}

func (n *node) do(effects ...object) {
	n.effects = append(n.effects, effects...)
}

// store replaces the file atomically. Later effects wait until it is durable.
func (n *node) store() {
	data, err := json.Marshal(n.acceptor)
	must(err)
	n.do(object{"do": "write", "file": "new", "data": data},
		object{"do": "sync", "file": "new"},
		object{"do": "rename", "file": "new", "to": stateFile},
		object{"do": "sync_directory"})
}

func (n *node) onRequest(r request) {
	n.queue = append(n.queue, r)
	if len(n.queue) == 1 {
		n.prepare()
	}
}

func (n *node) onTimer() {
	if n.round != nil {
		n.abandon()
	} else if len(n.queue) > 0 {
		n.prepare()
	}
}

func (n *node) onMessage(from int, m message) {
	switch {
	case m.Type == "prepare" || m.Type == "accept":
		n.do(object{"do": "send", "to": from, "body": n.vote(m)})
	case n.round == nil || m.Ballot != n.round.ballot:
		// It answers an earlier round.
	case m.Type == "refused":
		n.do(object{"do": "reach", "goal": "a ballot is refused"})
		n.highest = m.Promised
		n.abandon()
	case m.Type == n.round.awaits:
		n.count(from, m)
	}
}

// vote is the acceptor's answer to a prepare or an accept.
func (n *node) vote(m message) message {
	if m.Ballot < n.Promised {
		return message{Type: "refused", Ballot: m.Ballot, Promised: n.Promised}
	}
	n.Promised = m.Ballot
	if m.Type == "prepare" {
		n.store()
		return message{Type: "promise", Ballot: m.Ballot, Accepted: n.Accepted, Map: n.Map}
	}
	n.Accepted, n.Map = m.Ballot, m.Map
	n.store()
	return message{Type: "accepted", Ballot: m.Ballot}
}

func (n *node) prepare() {
	if n.highest < n.Promised {
		n.highest = n.Promised
	}
	// Each node has its own ballots, and stores one before it uses it, so none is used twice.
	n.Promised = (n.highest/n.nodes+1)*n.nodes + n.id - 1
	n.store()
	n.round = &round{ballot: n.Promised, awaits: "promise", votes: map[int]bool{}}
	n.do(object{"do": "broadcast", "body": message{Type: "prepare", Ballot: n.Promised}})
	n.wait(roundTicks)
}

func (n *node) count(from int, m message) {
	r := n.round
	r.votes[from] = true
	if m.Accepted > r.newest.Accepted {
		r.newest = m
	}
	if len(r.votes) <= n.nodes/2 {
		return
	}
	if r.awaits == "accepted" {
		n.do(object{"do": "reply", "request": n.queue[0].Request, "value": r.result})
		n.queue, n.round = n.queue[1:], nil
		n.wait(1)
		return
	}
	values := r.newest.Map
	if values == nil {
		values = map[uint64]uint64{}
	}
	r.result = apply(n.queue[0], values)
	r.awaits, r.votes = "accepted", map[int]bool{}
	n.do(object{"do": "agree", "property": "one map per ballot", "key": r.ballot, "value": values},
		object{"do": "broadcast", "body": message{Type: "accept", Ballot: r.ballot, Map: values}})
}

// abandon ends a failed round. A change that was sent may still be chosen, so it is not repeated.
func (n *node) abandon() {
	if n.round.awaits == "accepted" && n.queue[0].F != "read" && !n.retryChanges {
		n.do(object{"do": "reply_unknown", "request": n.queue[0].Request})
		n.queue = n.queue[1:]
	}
	n.round = nil
	n.wait(1 + n.random.Intn(backoffTicks))
}

func (n *node) wait(ticks int) {
	n.do(object{"do": "set_timer", "timer": 0, "ticks": ticks})
}

// apply changes values as the request asks, and returns the value of its reply.
func apply(r request, values map[uint64]uint64) any {
	old, present := values[r.Key]
	switch r.F {
	case "read":
		if present {
			return old
		}
	case "write":
		values[r.Key] = *r.Value
	case "delete":
		delete(values, r.Key)
	case "cas":
		if present != (r.Expected != nil) || present && old != *r.Expected {
			return false
		}
		values[r.Key] = *r.Value
		return true
	}
	return nil
}
