package rpc_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func TestNamesThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	l := s.line()
	register := func(node, service string) error {
		_, err := l.call("Catalog.Register", obj{"Node": node, "Address": "127.0.0.1", "Service": obj{"Service": service}})
		return err
	}
	require.NoError(t, register("n", "café"))
	require.ErrorContains(t, register("n", "caf\xe9"), "not valid UTF-8")
	require.ErrorContains(t, register("n\xe9", "web"), "not valid UTF-8")
	_, err := l.call("Txn.Apply", obj{"Ops": []obj{{"Service": obj{"Verb": "set", "Node": "n",
		"Service": obj{"ID": "a", "Service": "caf\xe9"}}}}})
	require.ErrorContains(t, err, "not valid UTF-8")
	require.True(t, read[bool](t, l, "KVS.Apply", setKey("caf\xe9", "a")))

	stored := &catalog.Register{Node: "n", SkipNodeUpdate: true,
		Service: &catalog.NodeService{ID: "caf\xe9", Service: "caf\xe9"}}
	resp := s.agent.Do(t.Context(), &wire.Request{Command: wire.AppendCommand(nil, stored)})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.NoError(t, register("n", "caf\xe9"), "as an earlier release stored it")
	require.Contains(t, s.must("GET /v1/health/service/caf%E9", ""), `"Node":"n"`)
	_, err = l.call("Catalog.Deregister", obj{"Node": "n", "ServiceID": "caf\xe9"})
	require.NoError(t, err)
	status, _ := s.try("GET /v1/health/service/caf%E9", "")
	require.Equal(t, 400, status)
}
