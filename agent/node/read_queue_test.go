package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
)

// Clients can ask the same queries as anti-entropy, and in any number.
func TestOnlyAnAgentsOwnReadsGoAhead(t *testing.T) {
	t.Parallel()
	query := &catalog.NodeServicesQuery{Node: "n"}
	require.Equal(t, ClientReads, queueOf(&wire.Read{Query: query}))

	var queues []ReadQueue
	agent := newCluster(t, 1, 0).start(false, func(cfg *Config) {
		cfg.Syncs = func(req *wire.Request) { queues = append(queues, queueOf(req.Read)) }
	})
	agent.syncQueries(local.Op{}, local.Reply{}, []catalog.Query{query})
	agent.syncQueries(local.Op{After: 7}, local.Reply{}, []catalog.Query{query})
	require.Equal(t, []ReadQueue{AgentReads, ClientReads}, queues, "no write waits for a blocking query")
}
