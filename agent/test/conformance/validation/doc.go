// Package validation compares the verdicts of `validate` in Consul and in Concord, on configuration files that it
// generates from a seed. ../README.md explains how to run it.
package validation
