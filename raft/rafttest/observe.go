package rafttest

import (
	"slices"

	"concord/raft"
)

// EventKind tells what an Event is about.
type EventKind uint8

// The kinds of events.
const (
	Sent      EventKind = iota + 1 // Message is put on the network
	Delivered                      // Message is about to reach its receiver
	Dropped                        // Message is lost, and Text says why
	Ticked                         // Server is about to tick
	Synced                         // the write in Text is durable at Server
	Crashed                        // Server has stopped
	Started                        // Server has started
	Changed                        // the Node of Server may have another state
	Commanded                      // the interpreter is about to run the line in Text, at Server if that is set
	Violated                       // the interpreter has found the violation in Text
	Excused                        // Server has taken the wrong step in Text, and goes on because a rule is switched off
	Stepped                        // the Node of Server has taken the input in Observation
	Wiped                          // the disks of Server are replaced by empty ones, or by an image
)

// Event is the argument of Cluster.Observe.
type Event struct {
	Kind   EventKind
	Server *Server
	// Message is valid only during the call. Number counts the messages from 1, in the order in which they were sent. A
	// duplicate has the number of its original.
	Message *raft.Message
	Number  uint64
	Text    string
	// Err is the judge's violation, if the event is about one.
	Err error
	// Observation is valid only during the call.
	Observation *raft.Observation
}

func (c *Cluster) observe(e Event) {
	if c.Observe != nil {
		c.Observe(e)
	}
}

// observeSteps makes an event of each input of a Node. That comes before the judge, which may panic.
func (s *Server) observeSteps(cfg *raft.Config) {
	if judge := cfg.Observe; s.c.Observe != nil {
		cfg.Observe = func(o raft.Observation) {
			s.c.observe(Event{Kind: Stepped, Server: s, Observation: &o})
			if judge != nil {
				judge(o)
			}
		}
	}
}

// Number returns the Event.Number of the i-th message on the network. It is 0 if the cluster is not observed, or if
// the caller has added or removed messages itself.
func (c *Cluster) Number(i int) uint64 {
	if len(c.numbers) != len(c.Network) {
		return 0
	}
	return c.numbers[i]
}

func (c *Cluster) send(messages []raft.Message) {
	c.Network = append(c.Network, messages...)
	for i := 0; c.Observe != nil && i < len(messages); i++ {
		c.sent++
		c.numbers = append(c.numbers, c.sent)
		c.Observe(Event{Kind: Sent, Message: &messages[i], Number: c.sent})
	}
}

// take removes the i-th message from the network.
func (c *Cluster) take(i int) (m raft.Message, number uint64) {
	if m, number = c.Network[i], c.Number(i); number != 0 {
		c.numbers = slices.Delete(c.numbers, i, i+1)
	}
	c.Network = slices.Delete(c.Network, i, i+1)
	return m, number
}

// Drop loses the i-th message on the network.
func (c *Cluster) Drop(i int) {
	m, number := c.take(i)
	c.trace("drop     %s", Describe(&m))
	c.observe(Event{Kind: Dropped, Message: &m, Number: number, Text: "dropped"})
}

// Held is a message that is kept off the network for a while.
type Held struct {
	raft.Message
	number uint64
}

// Hold takes the i-th message off the network, until Release.
func (c *Cluster) Hold(i int) Held {
	m, number := c.take(i)
	return Held{m, number}
}

// Release puts a message back on the network, ahead of all other messages.
func (c *Cluster) Release(h Held) {
	if h.number != 0 {
		c.numbers = slices.Insert(c.numbers, 0, h.number)
	}
	c.Network = slices.Insert(c.Network, 0, h.Message)
}

// Duplicate puts a copy of the i-th message on the network, next to it.
func (c *Cluster) Duplicate(i int) {
	if number := c.Number(i); number != 0 {
		c.numbers = slices.Insert(c.numbers, i, number)
	}
	c.Network = slices.Insert(c.Network, i, c.Network[i])
}
