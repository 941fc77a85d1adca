package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// A leader that was paused with its clocks sees what this one sees: its lease holds, and no follower has responded yet.
func TestALeaseConfirmsNothing(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"read", "read at a follower", "renewal", "end of a wait"} {
		t.Run(name, func(t *testing.T) {
			c, _ := shippedCluster(t, func(*Config) {})
			leader, id := c.boss(), numberedID(1)
			create := &catalog.CreateSession{Session: catalog.Session{ID: id, Node: leader.cfg.Name, TTL: "1m",
				Behavior: catalog.BehaviorRelease}}
			require.True(t, leader.ask(&wire.Request{Command: wire.AppendCommand(nil, create)}).Result.OK)
			index := leader.put("k").Result.Index
			c.pass(time.Second)
			require.NotNil(t, leader.server.led.Sessions.Cached(id))

			at, req, token := leader, keyRead(wire.Default), uint64(0)
			switch name {
			case "read at a follower":
				if at = c.hosts[0]; at == leader {
					at = c.hosts[1]
				}
			case "renewal":
				req = &wire.Request{Procedure: &wire.RenewSession{ID: id}}
			case "end of a wait":
				req.Read.MinIndex, req.Read.Wait = index, 300*time.Millisecond
				token = at.beginRequest(req)
				c.until("it waits", func() bool { return leader.Load().Waiting == 1 })
			}
			release := holdResponses(c, leader)
			if token == 0 {
				token = at.beginRequest(req)
			}
			c.pass(500 * time.Millisecond)
			require.True(t, leader.Load().Lease)
			require.Zero(t, leader.Load().Waiting)
			require.Nil(t, at.answers[token])

			release()
			c.until("there is a response", func() bool { return at.answers[token] != nil })
			require.Equal(t, wire.OK, at.answers[token].Code)
		})
	}
}

// holdResponses keeps the followers' responses from the leader, until the returned function is called.
func holdResponses(c *cluster, leader *host) (release func()) {
	var held []func()
	released := false
	c.onRaftMessage(func(to *host, m *raft.Message, deliver func()) bool {
		holds := !released && to == leader && m.Type == raft.MsgAppendReply
		if holds {
			held = append(held, deliver)
		}
		return holds
	})
	return func() {
		released = true
		for _, deliver := range held {
			deliver()
		}
	}
}

// A quorum has confirmed the leader since the read arrived, so a change reaches the watcher without another round.
func TestAChangeNeedsNoRound(t *testing.T) {
	t.Parallel()
	c, _ := shippedCluster(t, func(*Config) {})
	leader, req := c.boss(), keyRead(wire.Consistent)
	req.Read.MinIndex, req.Read.Wait = leader.put("k").Result.Index, time.Minute
	token := leader.beginRequest(req)
	c.until("it waits", func() bool { return leader.Load().Waiting == 1 })
	c.pass(time.Second)
	asked := leader.server.reads.confirm.last
	changed := leader.ask(&wire.Request{Command: wire.AppendCommand(nil,
		&catalog.KVWrite{Op: catalog.KVSet, Key: "k", Value: []byte("new")})})
	c.until("there is a response", func() bool { return leader.answers[token] != nil })
	requireIndex(t, changed.Result.Index, leader.answers[token])
	require.Equal(t, asked, leader.server.reads.confirm.last)
}
