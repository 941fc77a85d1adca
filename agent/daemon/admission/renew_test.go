package admission

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

// keeper starts a server that has the token "secret" for the node "known", and returns its address and its CA.
func keeper(t *testing.T) (addr, authority string) {
	cfg := newCrew(t, 1).config(0)
	require.NoError(t, Enter(t.Context(), cfg))
	d := &Gatekeeper{Folder: cfg.Folder, Datacenter: "dc1", GossipKey: func() (string, error) { return "newest", nil },
		TokenOf: func(_ context.Context, node string) (string, error) {
			if node == "unlucky" {
				return "", errors.New("no leader")
			}
			return map[string]string{"known": "secret"}[node], nil
		}}
	require.NoError(t, d.Open(hclog.NewNullLogger()))
	m, err := cfg.Folder.Member()
	require.NoError(t, err)
	return listener(t, "127.0.0.1:0", func(c net.Conn) { d.Serve(t.Context(), c) }), m.Authority
}

func renewal(node, token string) *Renewal {
	return &Renewal{Member: &Member{Token: token}, Node: node, Datacenter: "dc1"}
}

func TestRenewal(t *testing.T) {
	t.Parallel()
	addr, authority := keeper(t)
	m, _, err := renewal("known", "secret").Ask(t.Context(), []string{addr})
	require.NoError(t, err)
	require.Equal(t, &Member{Authority: authority, GossipKey: "newest", Token: "secret"}, m)

	for _, r := range []*Renewal{renewal("known", "wrong"), renewal("other", "secret"), renewal("other", "")} {
		_, _, err = r.Ask(t.Context(), []string{addr})
		require.EqualError(t, err, ErrUnknown.Error(), r.Node)
	}
	_, _, err = renewal("unlucky", "secret").Ask(t.Context(), []string{addr})
	require.ErrorIs(t, err, reasons[failed])
	require.NotErrorIs(t, err, ErrUnknown)

	q := question{Node: "known", Datacenter: "dc1", ByToken: true, Server: true}
	_, err = ask(t.Context(), nil, addr, secretOf("secret"), q)
	require.ErrorIs(t, err, errVerdict, "a token gets nothing that servers know")
}

func TestRenewalPrefersItsOwnCluster(t *testing.T) {
	t.Parallel()
	own, authority := keeper(t)
	other, _ := keeper(t)
	r := renewal("known", "secret")
	r.Member.Authority = authority
	for _, addrs := range [][]string{{own, other}, {other, own}} {
		_, from, err := r.Ask(t.Context(), addrs)
		require.NoError(t, err)
		require.Equal(t, own, from)
	}
}

// Servers that do not know the token cannot take an agent over.
func TestRenewalNeedsTheServersProof(t *testing.T) {
	t.Parallel()
	h := hostOf(t, newSecret())
	addr := listener(t, "127.0.0.1:0", func(c net.Conn) {
		in := tls.Server(c, h.secure)
		var q question
		if json.NewDecoder(in).Decode(&q) == nil {
			json.NewEncoder(in).Encode(&answer{Verdict: welcome, Proof: q.Proof, Member: &Member{GossipKey: "other"}})
		}
	})
	_, _, err := renewal("known", "secret").Ask(t.Context(), []string{addr})
	require.ErrorIs(t, err, errProof)
}

func TestOnlyTheKeyOfTheCAGetsAServerTheGossipKey(t *testing.T) {
	t.Parallel()
	cfg := newCrew(t, 1).config(0)
	require.NoError(t, Enter(t.Context(), cfg))
	m, err := cfg.Folder.Member()
	require.NoError(t, err)
	fetch := func(proof string, inQuorum bool) string {
		d := &Gatekeeper{Folder: cfg.Folder, Datacenter: "dc1", InQuorum: func() bool { return inQuorum },
			GossipKey: func() (string, error) { return "newest", nil }}
		require.NoError(t, d.Open(hclog.NewNullLogger()))
		addr := listener(t, "127.0.0.1:0", func(c net.Conn) { d.Serve(t.Context(), c) })
		r := renewal("server", m.Token)
		r.Member.Server = &Server{AuthorityKey: proof}
		key, _ := r.GossipKey(t.Context(), []string{addr})
		return key
	}
	require.Equal(t, "newest", fetch(m.Server.AuthorityKey, true))
	require.Empty(t, fetch(m.Server.AuthorityKey, false), "this server may be the one with the old key")
	for _, known := range []string{"", m.Token, m.GossipKey, m.Authority} {
		require.Empty(t, fetch(known, true))
	}
}
