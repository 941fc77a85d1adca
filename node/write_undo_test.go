package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/wire"
)

// deregisters registers a service and removes it as an agent does, but sends a secret too. It returns what the record
// has for registering it again.
func (h *host) deregisters(t *testing.T) *catalog.Registration {
	h.writes(&catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.NodeService{ID: "web", Service: "web"},
		Checks: []*catalog.HealthCheck{{CheckID: "plain", ServiceID: "web"}, {CheckID: "keyed", ServiceID: "web"}}})
	sent := catalog.AppendRecord(nil, []byte("plain"), []byte(`{"CheckID":"plain","TTL":"77s"}`))
	sent = catalog.AppendRecord(sent, []byte("keyed"), []byte(`{"CheckID":"keyed","HTTP":"/?hush","Interval":"1s"}`))
	require.True(t, h.ask(&wire.Request{Command: wire.AppendCommand(nil, &catalog.Deregister{Node: "n", ServiceID: "web"}),
		Origin: wire.Origin{Definitions: string(sent)}}).Result.OK)
	last := &catalog.HistoryQuery{Kinds: []string{"service"}, Limit: 1, Diff: true}
	resp := h.ask(&wire.Request{Read: &wire.Read{Query: last}})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	return resp.Answer.Value.(*catalog.HistoryPage).Records[0].Registration
}
