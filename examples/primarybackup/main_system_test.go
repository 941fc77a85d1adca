//go:build system

package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/examples/internal/exampletest"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

func TestProcesses(t *testing.T) {
	nodes := exampletest.Consoles(t)
	var primary int
	require.Eventually(t, func() bool { // on a busy machine the roles may change at any time
		primary = 1 + primary%2
		return nodes[primary].Ask("write x") == "ok"
	}, 5*time.Minute, time.Millisecond)
	for _, n := range nodes {
		n.Kill()
		n.Start()
	}
	require.Eventually(t, func() bool {
		primary = 1 + primary%2
		return nodes[primary].Ask("read") == "x"
	}, 5*time.Minute, time.Millisecond)
}
