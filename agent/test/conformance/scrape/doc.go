// Package scrape compares the Prometheus metrics of Consul and Concord after the same scenario, and generates the table
// of absent ones in docs/metrics.md. ../README.md explains how to run it.
package scrape
