package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// slowReader is a host that holds some reads back.
type slowReader struct {
	*host
	holds func(*ReadTask) bool
	held  []ReadTask
}

func (h *host) holdsReads(which func(*ReadTask) bool) *slowReader {
	r := &slowReader{host: h, holds: which}
	h.env = r
	return r
}

func (r *slowReader) Read(t ReadTask) {
	if r.holds(&t) {
		r.held = append(r.held, t)
	} else {
		r.host.Read(t)
	}
}

// begin makes a request without waiting for its response.
func (h *host) begin(req *wire.Request) (token uint64) {
	h.token++
	h.OnRequest(h.token, req)
	h.Drain()
	return h.token
}

func TestNoWriteWaitsBehindReads(t *testing.T) {
	t.Parallel()
	for _, finished := range []bool{false, true} {
		root := numberedID(1)
		c := newClusterOf(t, 1, 0, func(cfg *Config) {
			ofRelease(level.Concord3)(cfg)
			cfg.ACL = ACLConfig{Enabled: true, Open: true, InitialManagement: root}
		})
		c.boss().runs(level.Newest)
		withSmallHistory(c, 2)
		if finished {
			require.Equal(t, wire.OK, c.boss().finishes().Code)
		}
		agent := c.start(false, func(*Config) {})
		c.until("the agent is in the catalog", func() bool { return len(c.passing()) == 2 })
		reader := c.boss().holdsReads(func(t *ReadTask) bool { return t.Queue == ClientReads })
		keys := &catalog.KVKeysQuery{}
		agent.begin(&wire.Request{Read: &wire.Read{Query: keys}})
		agent.begin(&wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, MinIndex: 1, Wait: time.Minute}})
		c.until("both reads are queued", func() bool { return len(reader.held) >= 2 })

		session := numberedID(2)
		passes := func(what string, req *wire.Request) {
			req.Token = catalog.Fingerprint(root)
			token := agent.begin(req)
			for c.event() {
			}
			resp := agent.answers[token]
			require.NotNil(t, resp, "%s waits; the upgrade is finished: %v", what, finished)
			require.True(t, resp.Code == wire.OK && (resp.Result == nil || resp.Result.OK), "%s: %+v", what, resp)
		}
		writes := func(cmd catalog.Command) {
			passes(fmt.Sprintf("%T", cmd), &wire.Request{Command: wire.AppendCommand(nil, cmd)})
		}
		writes(&catalog.Register{Node: "n", Address: "10.0.0.1"})
		writes(&catalog.CreateSession{Session: catalog.Session{ID: session, Node: "n", TTL: "60s",
			Behavior: catalog.BehaviorRelease}})
		passes("a renewal", &wire.Request{Procedure: &wire.RenewSession{ID: session}})
		writes(&catalog.Register{Node: "n", Address: "10.0.0.1",
			Check: &catalog.HealthCheck{CheckID: "c", Status: catalog.HealthCritical}})
		writes(&catalog.DestroySession{ID: session})
		writes(file(3)) // it is long, so its permission is tried first
		writes(&catalog.RevertKeys{Scope: catalog.KeyScope{Key: file(3).Key}, Undo: c.boss().server.applied})
		writes(&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDeleteTree,
			KV: &catalog.DirEntry{Key: "files/"}}}})
		writes(&catalog.Deregister{Node: "n"})
		for _, q := range []catalog.Query{&catalog.NodeServicesQuery{Node: "n"}, &catalog.NodeChecksQuery{Node: "n"},
			&catalog.RightsQuery{Client: catalog.Client{Token: catalog.Fingerprint(root)}}} {
			_, rights := q.(*catalog.RightsQuery) // these need no mark, which agents of earlier releases do not set
			passes(fmt.Sprintf("an agent's %T", q), &wire.Request{Read: &wire.Read{Query: q, ForWrite: !rights}})
		}
	}
}

// rehearseSlowly has a client agent send commands at once. Each rehearsal at a server takes so long that its write is
// late. It returns the responses, and the number of rehearsals.
func rehearseSlowly(server, agent *host, at string, cmds ...catalog.Command) (responses []*wire.Response, count int) {
	c := server.c
	reader := server.holdsReads(func(t *ReadTask) bool {
		_, is := t.Query.(*catalog.Rehearsal)
		return is
	})
	var tokens []uint64
	for _, cmd := range cmds {
		tokens = append(tokens, agent.begin(&wire.Request{Command: wire.AppendCommand(nil, cmd), At: at}))
	}
	for _, token := range tokens {
		c.until("there is an answer", func() bool {
			for len(reader.held) > count {
				c.pass(3 * forward.MaxTransit)
				server.Read(reader.held[count])
				count++
			}
			return agent.answers[token] != nil
		})
		responses = append(responses, agent.answers[token])
	}
	return responses, count
}

func TestOnlyRevertsAndUndosAreRehearsedAndOnlyOnce(t *testing.T) {
	t.Parallel()
	c := withSmallHistory(newCluster(t, 3, 1), 2)
	policy := c.boss().writes(&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: numberedID(1), Name: "p"}})
	responses, rehearsals := rehearseSlowly(c.boss(), c.hosts[3], "", c.revert(false),
		&catalog.Undo{Index: policy.Result.Index},
		&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDeleteTree, KV: &catalog.DirEntry{Key: "other/"}}}})
	for _, resp := range responses {
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.True(t, resp.Result.OK)
	}
	require.EqualValues(t, 2, revertOf(responses[0]).Deleted)
	require.Equal(t, 2, rehearsals)
}
