package agenttest

import (
	"testing"
	"time"
)

// launch starts a server on a new machine, under a name that none has had.
func (c *Cluster) launch(name string) *Agent {
	s := c.w.NewAgent(name, "server = true", "retry_join = "+addresses(c.Servers), c.Spec.ServerConfig)
	c.Servers = append(c.Servers, s)
	return s.Start()
}

func TestSmallClustersBecomeReady(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1})
		time.Sleep(time.Minute)
		c.Servers[0].Get("/v1/agent/ready")
		s := c.launch("second")
		w.await("the promotion", func() bool { return len(voters(c.Servers[0].raftServers())) == 2 })
		w.Within(time.Second, "readiness", func() bool { return s.Try("GET", "/v1/agent/ready", "").OK() })
	})
}
