// Package model has two small models of a whole Raft cluster, in Promela, and the tests that let Spin search them to
// their end. DESIGN.md has the commands, the bounds and the results.
package model
