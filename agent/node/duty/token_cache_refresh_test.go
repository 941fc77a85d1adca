package duty

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/catalog"
)

// pair is the leader of a secondary with former replicas, and their primary. Tokens are by fingerprint.
type pair struct {
	*fake
	order           []string
	here, there     map[string]*catalog.Token
	index           uint64
	founded         time.Time
	refuses         func(*catalog.TokensQuery) bool
	writesFail      bool
	requests, wrote int
}

func newPair(cfg Config, replicas int, replication string) *pair {
	cfg.ReplicatesACLs, cfg.CachesTokens, cfg.TokenTTL, cfg.Primary = true, !cfg.ReplicatesTokens, tokenTTL, "dc1"
	f, l := newFake(cfg)
	f.token = replication
	f.TokenCache.Lead(l)
	p := &pair{fake: f, here: map[string]*catalog.Token{}, there: map[string]*catalog.Token{}}
	for i := range replicas {
		t := &catalog.Token{AccessorID: fmt.Sprint("accessor", i), SecretID: fmt.Sprint("secret", i), Hash: []byte("1")}
		id := catalog.Fingerprint(t.SecretID)
		p.order, p.here[id], p.there[id] = append(p.order, id), t, t
	}
	return p
}

// refresh runs one refresh, in which each round of requests or writes takes 100 ms.
func (p *pair) refresh() {
	p.requests, p.wrote = 0, 0
	for p.tick(p.TokenCache); len(p.reads)+len(p.proposals) > 0; p.now += 100 * time.Millisecond {
		for range len(p.reads) {
			p.answer(p.serve(p.reads[0].Request))
		}
		for range len(p.proposals) {
			if p.writesFail {
				p.decide(busy)
				continue
			}
			cmd := p.decide(applied).(*catalog.CopyACL)
			for _, id := range cmd.Gone {
				delete(p.here, id)
			}
			for _, t := range cmd.ACLChanges.Tokens {
				p.here[catalog.Fingerprint(t.SecretID)] = &t
			}
			p.wrote++
		}
	}
}

func (p *pair) serve(req *wire.Request) any {
	switch req.Read.Query.(type) {
	case *catalog.PoliciesQuery:
		return []*catalog.Policy{}
	case *catalog.RolesQuery:
		return []*catalog.Role{}
	}
	q, state, list := req.Read.Query.(*catalog.TokensQuery), p.here, tokens{}
	if req.Datacenter != "" {
		if p.requests, state = p.requests+1, p.there; p.refuses != nil && p.refuses(q) {
			return busy
		}
	}
	switch {
	case q.Global:
		for _, id := range p.order {
			list = append(list, state[id])
		}
	case q.Secret == catalog.Fingerprint(catalog.AnonymousSecret):
		list = tokens{new(AnonymousToken(p.founded))}
	case q.Secret != "":
		list = tokens{state[q.Secret]}
	}
	list = slices.DeleteFunc(list, func(t *catalog.Token) bool { return t == nil })
	return &wire.Response{Answer: &catalog.Answer{Value: list, Index: p.index, Epoch: catalog.Epoch{Cluster: 1}}}
}

func (p *pair) change(id string, how func(*catalog.Token)) {
	p.there[id] = new(*p.there[id])
	how(p.there[id])
	p.index++
}

func TestManyFormerReplicasFollowInTime(t *testing.T) {
	t.Parallel()
	const n = 10_000
	for replication, requests := range map[string]int{"replication": 4, "": n + 1} {
		p := newPair(Config{ReplicatesTokens: replication == ""}, n, replication)
		p.refresh()
		require.Zero(t, p.wrote, "a new leader writes no token that is current")
		p.refresh()
		require.Equal(t, 1, p.requests, "nothing has changed")

		since, changed, deleted := p.TokenCache.begun, p.order[n-2], p.order[n-1]
		delete(p.there, deleted)
		p.change(changed, func(t *catalog.Token) { t.Description, t.Hash = "less", []byte("2") })
		p.refresh()
		require.Less(t, p.now-since, tokenTTL)
		require.Nil(t, p.here[deleted])
		require.Equal(t, "less", p.here[changed].Description)
		require.Equal(t, []int{requests, 2, 1}, []int{p.requests, p.wrote, len(p.lines)})
		require.Contains(t, p.lines[0], "accessor9999")
		require.NotContains(t, p.lines[0], "secret")
	}
}

func TestPolicyOfFormerReplicasIsWrittenOnce(t *testing.T) {
	t.Parallel()
	p := newPair(Config{}, 5, "")
	for _, version := range []string{"1", "2", "1"} {
		grants := &catalog.Expansion{Policies: []*catalog.Policy{{ID: "p", Hash: []byte(version)}}}
		for _, id := range p.order {
			p.change(id, func(t *catalog.Token) { t.Expansion = grants })
		}
		p.refresh()
		require.Equal(t, 1, p.wrote)
	}
}

func TestRefusedRequestsShieldNoToken(t *testing.T) {
	t.Parallel()
	p := newPair(Config{}, 3*maxRefreshing, "replication")
	p.refuses = func(q *catalog.TokensQuery) bool { return q.Global || q.Secret == p.order[0] }
	clear(p.there)
	p.refresh()
	p.refresh()
	require.Len(t, p.here, 1)
}

func TestFormerReplicasFollowTheDownPolicy(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		deny bool
		kept uint64
		left int
	}{{false, 0, 3}, {true, 0, 0}, {true, 50, 3}} {
		p := newPair(Config{DenyWhenDown: x.deny}, 3, "replication")
		p.saved.KeptThrough, p.refuses = x.kept, func(*catalog.TokensQuery) bool { return true }
		for end := p.now + tokenTTL; p.now < end; p.refresh() {
			require.Len(t, p.here, 3)
		}
		require.Len(t, p.here, x.left)
		require.Zero(t, p.wrote*x.left)
	}
}

// A secondary that was just restored does not know that its primary is a new cluster.
func TestEmptyPrimaryAtTheFirstContactDeletesNoFormerReplica(t *testing.T) {
	t.Parallel()
	p := newPair(Config{}, manyReplicas, "replication")
	clear(p.there)
	p.founded = p.Wall()
	initial := p.order[0] // The new primary has the same initial_management.
	p.there[initial] = p.here[initial]
	p.change(initial, func(t *catalog.Token) { t.CreateTime, t.Hash = p.founded, []byte("2") })
	p.refresh()
	p.refresh()
	require.Len(t, p.here, manyReplicas)
	require.Len(t, p.lines, 1)
	require.Contains(t, p.lines[0], "set a replication token")
	clear(p.there)
	p.ACLReplica.caughtUp(1)
	p.refresh()
	require.Empty(t, p.here, "the operator has given it a replication token of that primary")
}

func TestSilenceDeletesNoReplicaWhileAServerReplicatesTokens(t *testing.T) {
	t.Parallel()
	for _, leaderReplicates := range []bool{true, false} {
		p := newPair(Config{ReplicatesTokens: leaderReplicates, DenyWhenDown: true}, 3, "")
		p.otherReplicates, p.refuses = !leaderReplicates, func(*catalog.TokensQuery) bool { return true }
		cached := p.order[0]
		p.here[cached] = p.here[cached].Guest(p.Wall(), nil)
		for end := p.now + 2*tokenTTL; p.now < end; {
			p.refresh()
		}
		require.Len(t, p.here, 2)
		require.NotContains(t, p.here, cached)

		p.refuses = nil
		p.change(p.order[1], func(*catalog.Token) {})
		delete(p.there, p.order[1])
		p.refresh()
		require.Len(t, p.here, 1, "a response of the primary still revokes")
	}
}

func TestFailedWriteOfAPolicyOutlastsItsToken(t *testing.T) {
	t.Parallel()
	p := newPair(Config{}, 2, "")
	for _, id := range p.order {
		p.change(id, func(t *catalog.Token) { t.Expansion = &catalog.Expansion{Policies: []*catalog.Policy{{ID: "p"}}} })
	}
	p.writesFail = true
	p.refresh()
	delete(p.there, p.order[0])
	p.writesFail = false
	p.refresh()
	require.Equal(t, 2, p.wrote, "the deletion, and the other token with the policy")
}

func TestReplacesClusterEndsFormerReplicas(t *testing.T) {
	t.Parallel()
	p := newPair(Config{}, manyReplicas, "")
	clear(p.there)
	p.founded = p.Wall()
	p.refresh()
	require.Len(t, p.here, manyReplicas)
	p.replaces = []clusterid.ID{"0123456789abcdef"}
	p.refresh()
	require.Empty(t, p.here)
}
