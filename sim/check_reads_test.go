package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/spec"
)

// formed returns a cluster that has a leader and no clients.
func formed(t *testing.T) *World {
	o := calm(1)
	o.Servers, o.Agents = 3, 1
	w := newWorld(o, nil)
	t.Cleanup(w.close)
	w.boot()
	w.RunUntil(faultsBegin)
	require.NotNil(t, w.leader())
	return w
}

func readKey(mode wire.Consistency) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"}, Consistency: mode}}
}

// A wrong view makes a server answer at once, although its state is up to date, and nobody sees any harm.
func TestJudgeRefusesUnconfirmedReads(t *testing.T) {
	t.Parallel()
	for rule, c := range map[string]struct {
		leads bool
		mode  wire.Consistency
	}{"read-quorum": {true, wire.Default}, "read-is-confirmed": {false, wire.Default}} {
		w := formed(t)
		h := w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return (h == w.leader()) == c.leads })]
		h.view = node.ReadView{Until: never, Sole: true}
		h.request(readKey(c.mode), func(*wire.Response) {})
		w.RunUntil(w.Now() + second)
		var v *spec.Violation
		require.NotNil(t, w.failure, rule)
		require.ErrorAs(t, w.failure, &v)
		require.Equal(t, rule, v.Rule)
	}
}

// Reads end for the judge however they end for the node, and it follows only so many at once.
func TestJudgedReadsDoNotPileUp(t *testing.T) {
	t.Parallel()
	w, answered := formed(t), 0
	for _, h := range w.hosts {
		for range maxJudgedReads {
			blocking := readKey(wire.Default) // a follower forwards it
			blocking.Read.MinIndex, blocking.Read.Wait = 1000, 100*ms
			for _, req := range []*wire.Request{readKey(wire.Default), readKey(wire.Consistent), blocking} {
				h.request(req, func(*wire.Response) { answered++ })
			}
			h.request(readKey(wire.Consistent), func(*wire.Response) {})()
		}
		require.LessOrEqual(t, len(h.reads), maxJudgedReads)
	}
	w.RunUntil(w.Now() + second)
	require.Nil(t, w.failure)
	require.Equal(t, 3*maxJudgedReads*len(w.hosts), answered)
	for _, h := range w.hosts {
		require.Empty(t, h.reads, h.name)
	}
}
