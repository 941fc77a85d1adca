package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestChangedTagsOfLocalCanBeSet(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(2, Config{Tags: map[string]string{"role": "standby"}})
	w.run(5 * time.Second)
	a, b := w.peers[0], w.peers[1]
	tags := a.Local().Tags
	tags["role"] = "primary"
	w.do(a, func(now time.Duration) { require.NoError(t, a.SetTags(now, tags)) })
	w.run(5 * time.Second)

	tags["role"] = "scribbled"
	for _, p := range w.peers {
		m, _ := p.Member(a.name)
		for _, m := range append(p.Members(), m, p.Local()) {
			clear(m.Tags)
		}
		for _, e := range p.events {
			clear(e.Member.Tags)
		}
	}
	for _, p := range w.peers {
		require.Equal(t, "primary", p.Members()[0].Tags["role"], p.name)
	}
	require.Equal(t, "standby", b.Local().Tags["role"])
}

// The sender reuses its buffers, and changes what it is handed, before anything is gossiped.
func TestPayloadsAreCopied(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(2, Config{Tags: map[string]string{"role": "web"}})
	w.run(5 * time.Second)
	a, b := w.peers[0], w.peers[1]
	w.respond = func(p *peer, q Question) {
		require.NoError(t, p.Respond(w.now, q.ID, q.Payload))
		clear(q.Payload)
	}
	q := Query{Name: "q", Payload: []byte("v1"), Nodes: []string{a.name, b.name}, Tags: map[string]string{"role": "web"}}
	require.NoError(t, a.FireEvent(w.now, "e", q.Payload, false))
	w.ask(a, q)
	require.Equal(t, "web", q.Tags["role"])
	clear(q.Payload)
	clear(q.Nodes)
	clear(a.fired[0].Payload)
	q.Tags["role"] = "db"
	w.run(2 * time.Second)
	require.Equal(t, "v1", string(b.fired[0].Payload))
	require.Len(t, a.replies, 2)
	for _, r := range a.replies {
		require.Equal(t, "v1", string(r.Payload), r.From)
	}
}
