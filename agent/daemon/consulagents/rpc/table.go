package rpc

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"concord/agent/internal/telemetry"
)

// method carries out a call, and returns its reply.
type method func(*call) (any, error)

// with makes a method of a function that takes the arguments. Their type needs only the fields that it uses, and none
// of the options. It is []byte for arguments with a binary form of their own.
func with[Args any](do func(*call, *Args) (any, error)) method {
	return func(c *call) (any, error) {
		var args Args
		if err := c.decode(&args); err != nil {
			return nil, err
		}
		return do(c, &args)
	}
}

// row is a method in the table.
type row struct {
	do    method
	guest bool // it is for agents without a certificate, who may call no others
	calls func() *telemetry.Counter
}

// table has all methods by name. Each file adds those of its topic.
var table = map[string]*row{}

// Methods are the names in the table that agents with a certificate may call.
func Methods() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(table)), func(name string) bool { return table[name].guest })
}

// serves adds rows to the table.
func serves(methods map[string]method) {
	for name, do := range methods {
		table[name] = &row{do: do, calls: sync.OnceValue(func() *telemetry.Counter {
			return telemetry.NewCounter("rpc.consul_agents.call", "Calls of Consul's own agents, by method.",
				telemetry.Label{Name: "method", Value: name})
		})}
	}
}

// servesGuests adds rows that only connections with the first byte 7 may call.
func servesGuests(methods map[string]method) {
	serves(methods)
	for name := range methods {
		table[name].guest = true
	}
}

// forServers are the methods that Consul's servers call among themselves.
var forServers = []string{"ACL.PolicyBatchRead", "ACL.RoleBatchRead", "ACL.TokenBatchRead", "ConfigEntry.ListAll",
	"ConnectCA.SignIntermediate", "FederationState.Apply", "PreparedQuery.ExecuteRemote", "Status.RaftStats"}

func find(name string, guest bool) (*row, error) {
	switch r := table[name]; {
	case r != nil && r.guest == guest:
		return r, nil
	case guest:
		return nil, fmt.Errorf("rpc: can't find method %.64s: an agent without a certificate may only request one",
			name)
	case slices.Contains(forServers, name):
		return nil, fmt.Errorf("rpc: %s is for Consul servers, which cannot share a cluster with Concord servers", name)
	}
	return nil, fmt.Errorf("rpc: can't find method %.64s", name) // agents know these words, and may try an older method
}

// known is the name of a method, if the table has it. Others are a stranger's text.
func known(name string) string {
	if table[name] == nil {
		return "unknown"
	}
	return name
}
