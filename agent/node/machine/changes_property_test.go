package machine_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/catalogtest"
	"concord/internal/prng"
	"concord/internal/test/tier"
	"concord/raft"
)

// listCopy is a list as a client agent keeps it.
type listCopy struct {
	client  *catalog.Client
	query   catalog.Query
	version catalog.ListVersion
	list    any
}

func followableQueries() []catalog.Query {
	all := slices.DeleteFunc(catalogtest.CoreQueries(), func(q catalog.Query) bool { return !catalog.Followable(q) })
	for _, name := range []string{"web", "db", "gw"} {
		for _, q := range []catalog.HealthServiceQuery{{Mesh: true}, {Ingress: true}, {Merged: true},
			{Mesh: true, Merged: true}, {Tags: []string{"A"}}, {Strict: true}} {
			q.Service = name
			all = append(all, &q)
		}
	}
	return append(all, &catalog.KVListQuery{Prefix: "a", View: "paged"})
}

const partialID = "90000000-0000-4000-8000-000000000001"

// permitSome gives the token partialID random rules.
func (r *randomRun) permitSome(rng *prng.Rand) {
	p := catalog.Policy{ID: partialID, Name: "partial", Compiled: acl.NewRules()}
	for _, kind := range []acl.Resource{acl.Key, acl.Node, acl.Service} {
		p.Compiled.AddPrefix(kind, "", acl.Rule{Policy: acl.MayRead})
		for _, name := range []string{"a/", "a/b", "a/b/c", "b", "n1", "N2", "Web", "gw"} {
			if rng.Chance(1, 3) {
				p.Compiled.Add(kind, name, acl.Rule{Policy: acl.Denied})
			}
		}
	}
	token := catalog.Token{AccessorID: partialID, SecretID: partialID,
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: partialID}}}}
	for _, create := range []bool{true, false} { // a drawn command may have deleted them
		r.apply(wire.AppendCommand(nil, &catalog.WritePolicy{Policy: p, Create: create}))
		r.apply(wire.AppendCommand(nil, &catalog.WriteToken{Token: token, Create: create}))
	}
}

// catchUp reads a copy's changes, and compares the outcome with a plain read of a machine without a past. It tells
// whether changes have made the copy another one.
func (r *randomRun) catchUp(c *listCopy, fresh *machine.Machine) (patched bool) {
	now := time.Unix(1, 0)
	got, applied, err := r.m.ReadChanges(c.client, now, c.query, c.version)
	read := fresh.Read
	if c.client != nil {
		read = func(q catalog.Query) (catalog.Answer, uint64, error) { return fresh.ReadFor(*c.client, now, q) }
	}
	want, wantApplied, wantErr := read(c.query)
	if require.Equal(r, wantErr, err); err != nil {
		return false
	}
	changes, partial := got.Value.(*catalog.Changes)
	if partial {
		got.Value, _ = catalog.Patch(c.query, c.list, changes)
	}
	want.Version, want.Copies, got.Copies = got.Version, nil, nil
	changed := !reflect.DeepEqual(c.list, want.Value)
	if !reflect.DeepEqual(want, got) || applied != wantApplied || changed && got.Version == c.version {
		r.Fatalf("%s for %+v since %+v\nchanges: %s\ngot: %s\nwant: %s", described{c.query}, c.client, c.version,
			described{changes}, described{got}, described{want})
	}
	c.version, c.list = got.Version, got.Value
	return partial && changed
}

func TestAPatchedCopyEqualsAPlainRead(t *testing.T) {
	t.Parallel()
	atBothFormats(t, tier.Size[uint64](1, 12), func(r *randomRun) {
		_, err := r.m.Apply([]raft.Entry{{Index: r.m.Index() + 1, Term: 1, Type: raft.EntryConfig,
			Config: &raft.Configuration{Cluster: "cluster"}}})
		require.NoError(r, err)
		var copies []*listCopy
		for _, q := range followableQueries() {
			for _, c := range []*catalog.Client{nil, {}, {Token: catalog.Fingerprint(partialID)}} {
				copies = append(copies, &listCopy{client: c, query: q})
			}
		}
		rng, patched := prng.New(1).Fork(r.Name()), map[string]int{}
		for step := range tier.Size(400, 2000) {
			r.disturb(step, rng)
			for _, draw := range []func(uint64) catalog.Command{r.g.Command, r.g.Core} {
				r.g.Learn(&r.apply(wire.AppendCommand(nil, draw(r.index()+1))).Results[0])
			}
			fresh := r.open()
			for _, c := range copies {
				if rng.Chance(1, 12) && r.catchUp(c, fresh) {
					health, _ := c.query.(*catalog.HealthServiceQuery)
					patched[fmt.Sprintf("%T, mesh: %t, restricted: %t", c.query, health != nil && health.Mesh, c.version.Rights != "")]++
				}
			}
		}
		require.Len(r, patched, 8, "each kind of list gets changes, with and without restrictions")
	})
}

// disturb now and then changes the permissions, restarts the machine, or restores its state.
func (r *randomRun) disturb(step int, rng *prng.Rand) {
	switch {
	case step%70 == 0:
		r.permitSome(rng)
	case step%90 == 0:
		r.m = r.open()
	case step%250 == 0:
		saved, err := machinetest.Save(r.m)
		require.NoError(r, err)
		for _, part := range saved.Commands(fmt.Sprint("restore", step)) {
			require.Empty(r, r.apply(part).Results[0].Err)
		}
	}
}
