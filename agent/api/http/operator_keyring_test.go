package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/gossip"
)

// keyringFake remembers its requests.
type keyringFake struct {
	endpoint.Agent
	req       endpoint.KeyringRequest
	responses []endpoint.KeyringResponse
	err       error
}

func (f *keyringFake) As(string) endpoint.Agent { return f }

func (f *keyringFake) Keyring(_ context.Context, req endpoint.KeyringRequest) ([]endpoint.KeyringResponse, error) {
	f.req = req
	return f.responses, f.err
}

func TestKeyringRequests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		method, target, body string
		want                 endpoint.KeyringRequest
	}{
		{"GET", "", "", endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.ListKeys}}},
		{"GET", "?local-only=true", "", endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.ListKeys}, LocalOnly: true}},
		{"POST", "?relay-factor=5", `{"Key":"abc"}`, endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.InstallKey, Key: "abc", Relay: 5}}},
		{"PUT", "", `{"Key":"abc"}`, endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.UseKey, Key: "abc"}}},
		{"PUT", "", `{"Key":"abc","Token":"","RelayFactor":2,"LocalOnly":false}`,
			endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.UseKey, Key: "abc", Relay: 2}}},
		{"DELETE", "", `{"Key":"abc"}`, endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.RemoveKey, Key: "abc"}}},
	} {
		f := &keyringFake{}
		w := serve(t, f, c.method, "/v1/operator/keyring"+c.target, c.body)
		require.Equal(t, 200, w.Code, w.Body.String())
		require.Equal(t, c.want, f.req)
	}
	for _, c := range []struct{ method, target, body, want string }{
		{"POST", "", "{", "Request decode failed: unexpected EOF"},
		{"GET", "?relay-factor=6", "", "Invalid relay-factor: Relay factor must be in range: [0, 5]"},
		{"PUT", "", `{"RelayFactor":6}`, "Invalid relay-factor"},
		{"PUT", "", `{"LocalOnly":true}`, "Invalid use of local-only"},
		{"GET", "?relay-factor=x", "", "Error parsing relay factor"},
		{"GET", "?local-only=x", "", "Error parsing local-only"},
		{"PUT", "?local-only=1", `{}`, "Invalid use of local-only: local-only can only be set for list requests"},
	} {
		w := serve(t, &keyringFake{}, c.method, "/v1/operator/keyring"+c.target, c.body)
		require.Equal(t, 400, w.Code)
		require.Contains(t, w.Body.String(), c.want)
	}
	require.Equal(t, 405, serve(t, &keyringFake{}, "PATCH", "/v1/operator/keyring", "").Code)
}

func TestKeyringList(t *testing.T) {
	t.Parallel()
	keys := map[string]int{"k1": 2, "k2": 1}
	f := &keyringFake{responses: []endpoint.KeyringResponse{{WAN: true, Datacenter: "dc1", Keys: keys, PrimaryKeys: map[string]int{"k1": 2}, NumNodes: 2}}}
	w := serve(t, f, "GET", "/v1/operator/keyring", "")
	require.JSONEq(t, `[{"WAN":true,"Datacenter":"dc1","Segment":"","Keys":{"k1":2,"k2":1},"PrimaryKeys":{"k1":2},"NumNodes":2}]`, w.Body.String())
	var again []endpoint.KeyringResponse
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &again))
	require.Equal(t, f.responses, again)
}

func TestKeyringErrors(t *testing.T) {
	t.Parallel()
	f := &keyringFake{responses: []endpoint.KeyringResponse{
		{WAN: true, Datacenter: "dc1"},
		{Datacenter: "dc1", Error: "1/2 nodes reported failure", Messages: map[string]string{"n2": "disk full"}},
	}}
	w := serve(t, f, "PUT", "/v1/operator/keyring", `{"Key":"abc"}`)
	require.Equal(t, 500, w.Code)
	require.Equal(t, "2 errors occurred:\n\t* dc1 (LAN) error: 1/2 nodes reported failure\n\t* n2: disk full\n\n"+
		"The key was made the primary key in: WAN. These have missed the change, or a part of it: dc1 (LAN). Repeat the "+
		"command when they can take part. If a datacenter returns only after the rotation, run 'doctor' at one of its servers",
		w.Body.String())
	f = &keyringFake{err: errors.New("keyring operations must run against a server node")}
	w = serve(t, f, "GET", "/v1/operator/keyring", "")
	require.Equal(t, 500, w.Code)
	require.Contains(t, w.Body.String(), "keyring operations must run against a server node")
}
