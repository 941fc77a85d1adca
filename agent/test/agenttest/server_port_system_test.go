//go:build system

package agenttest

import (
	"testing"

	"concord/agent/test/memnet"
)

// Gossip reaches a new server over TCP alone, and Raft does not reach it at all.
func TestDoctorSeesAClosedServerPort(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Encrypt: true})
		deaf := c.newAgent("deaf", "server")
		deaf.Config = append(deaf.Config, "server = true")
		w.Net.Add(memnet.Rule{To: deaf.Host, Protocol: "udp", Loss: 1}, memnet.Rule{To: deaf.Host, Port: 8300, Loss: 1})
		deaf.Start()
		c.Servers[0].awaitFinding("server-port")
	})
}
