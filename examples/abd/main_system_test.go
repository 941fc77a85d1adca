//go:build system

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/examples/internal/exampletest"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

func TestProcesses(t *testing.T) {
	nodes := exampletest.Consoles(t)
	require.Equal(t, "ok", nodes[0].Ask("write x"))
	for _, n := range nodes {
		n.Kill()
	}
	nodes[1].Start()
	nodes[2].Start()
	require.Equal(t, "x", nodes[2].Ask("read"))
}
