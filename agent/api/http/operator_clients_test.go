package httpapi

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
)

func (f *fake) Clients(ctx context.Context, datacenter string, window time.Duration) *wire.Response {
	return f.Do(ctx, &wire.Request{Datacenter: datacenter, Procedure: &wire.Clients{Window: window}})
}

// An address is one client at all agents, unless each host has it. Bytes weigh, too.
func TestClientsByAddress(t *testing.T) {
	t.Parallel()
	load := func(agent, address string, requests, bytes uint64) wire.ClientLoad {
		return wire.ClientLoad{Agent: agent, Address: address, Counts: wire.Counts{Requests: requests, Bytes: bytes}}
	}
	f := &fake{resp: &wire.Response{Reply: &wire.Reply{Loads: []wire.ServerLoad{
		{Name: "a", Rows: []wire.ClientLoad{load("a", "10.0.0.1", 20, 0), load("a", "127.0.0.1", 10, 0)}},
		{Name: "b", Rows: []wire.ClientLoad{load("b", "10.0.0.1", 20, 0), load("b", "127.0.0.1", 1, 49<<12)}},
		{Name: "c", Error: "it is old"}}}}}
	var report endpoint.ClientReport
	require.NoError(t, json.Unmarshal(serve(t, f, "GET", "/v1/operator/clients?by=address", "").Body.Bytes(), &report))
	var got []any
	for _, row := range report.Clients {
		got = append(got, row.Agent, row.Address, row.Share)
	}
	require.Equal(t, []any{"b", "127.0.0.1", 0.5, "*", "10.0.0.1", 0.4, "a", "127.0.0.1", 0.1}, got)
	require.Equal(t, []endpoint.NoCounts{{Server: "c", Error: "it is old"}}, report.Missing)
	require.Equal(t, 400, serve(t, f, "GET", "/v1/operator/clients?by=color", "").Code)
}
