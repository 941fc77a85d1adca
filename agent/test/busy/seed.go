package busy

import (
	"bytes"
	"context"
	"fmt"
	"slices"
)

// The large keys fill two pages of a list or a snapshot. The small ones make the last page slow to read, so that writes
// fall into that read.
const (
	seedKeys, seedLargeKeys  = 3800, 800
	largeValueBytes          = 1280
	seedNodes, seedServices  = 100, 3 // services on each node, each with a check
	seedSessions, seedTokens = 20, 50 // each is a write of its own

	opsPerTxn = 128
)

func (a *api) seedName(n int) string { return fmt.Sprintf("%s-seed-%04d", a.name, n) }

func (a *api) seedKey(n int) pair {
	value := fmt.Appendf(nil, "%09d ", n)
	if n < seedLargeKeys {
		value = bytes.Repeat(value, largeValueBytes/len(value))
	}
	return pair{fmt.Sprintf("%s/seed/%02d/%04d", a.name, n/100, n), value}
}

// seed finds out what the cluster has, and writes the records that the load leaves alone.
func (a *api) seed(ctx context.Context) error {
	var self struct {
		Config      struct{ Datacenter, PrimaryDatacenter string }
		DebugConfig struct{ ACLsEnabled bool }
	}
	if err := a.must(ctx, func() error { return a.get(ctx, "agent/self", &self) }); err != nil {
		return err
	}
	a.tables = openTables
	a.secondary = !slices.Contains([]string{"", self.Config.Datacenter}, self.Config.PrimaryDatacenter)
	var steps []func() error
	for ops := range slices.Chunk(a.seedOps(), opsPerTxn) {
		steps = append(steps, func() error { return a.put(ctx, "txn", ops) })
	}
	for n := range seedSessions {
		steps = append(steps, func() error { return a.createSession(ctx, a.seedName(n), a.seedName(n)) })
	}
	if self.DebugConfig.ACLsEnabled {
		a.tables = append(slices.Clone(openTables), tokenTable)
		for n := range seedTokens {
			steps = append(steps, func() error {
				token := a.newToken(a.seedName(n), created, a.seedName(0))
				delete(token, "AccessorID") // a second attempt would be refused
				return a.put(ctx, "acl/token", token)
			})
		}
	}
	for _, step := range steps {
		if err := a.must(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) seedOps() (ops []object) {
	for n := range seedKeys {
		p := a.seedKey(n)
		ops = append(ops, object{"KV": object{"Verb": "set", "Key": p.Key, "Value": p.Value}})
	}
	for n := range seedNodes {
		node := a.seedName(n)
		ops = append(ops, object{"Node": object{"Verb": "set",
			"Node": object{"Node": node, "Address": fmt.Sprint("203.0.113.", n+1)}}})
		for s := range seedServices {
			service := a.seedName(s)
			ops = append(ops,
				object{"Service": object{"Verb": "set", "Node": node,
					"Service": object{"ID": service, "Service": service, "Port": 8000 + s}}},
				object{"Check": object{"Verb": "set", "Check": object{"Node": node, "CheckID": service, "Name": service,
					"ServiceID": service, "Status": "passing"}}})
		}
	}
	return ops
}

// checkSeed requires the seed's keys, and the instances of one of its services. All may be gone if the cluster was
// emptied.
func (a *api) checkSeed(ctx context.Context, emptied bool) error {
	var keys []pair
	var instances []struct{}
	err := a.must(ctx, func() error {
		keys, instances = nil, nil
		if err := a.get(ctx, "kv/"+a.name+"/seed/?recurse&consistent", &keys); err != nil {
			return err
		}
		return a.get(ctx, "health/checks/"+a.seedName(0)+"?consistent", &instances)
	})
	switch {
	case err != nil:
		return fmt.Errorf("read the seed: %w", err)
	case emptied && len(keys)+len(instances) == 0:
		return nil
	case len(keys) != seedKeys || len(instances) != seedNodes:
		return fmt.Errorf("%w: the seed has %d of %d keys, and %d of %d instances", ErrLost, len(keys), seedKeys,
			len(instances), seedNodes)
	}
	for n, is := range keys {
		if want := a.seedKey(n); is.Key != want.Key || !bytes.Equal(is.Value, want.Value) {
			return fmt.Errorf("%w: the key %s is %.30q, want %s", ErrLost, is.Key, is.Value, want.Key)
		}
	}
	return nil
}
