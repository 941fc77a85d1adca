// Package raft is the product of a small repository, whose programs behave as cmd/sim and the explorer do.
package raft

// Shift stands for the behaviour of nodes. When it changes, other seeds and traces find the bugs.
const Shift = 0

// Bug is what the mutants change.
func Bug() string { return "none" }
