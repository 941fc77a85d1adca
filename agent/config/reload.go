package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"concord/agent/daemon"
	"concord/agent/node"
)

// Reloaded is what an agent that was started with r takes over from its present configuration.
func (r Runtime) Reloaded(present Runtime) (daemon.Reloaded, error) {
	restart := needRestart(r, present)
	if len(restart) > 0 {
		// Reloadable settings depend on others, such as TLS on the datacenter. So build them again, with those in force.
		b := newBuilder(r.dev)
		b.sources, b.written = present.sources, maps.Clone(present.written)
		b.tls.plainGRPCMeant = slices.Equal(r.Agent.GRPC.Addrs, present.Agent.GRPC.Addrs)
		for _, name := range restart {
			if b.written[name] = r.written[name]; r.written[name] == nil {
				delete(b.written, name)
			}
		}
		if b.build(); b.problems() != nil {
			return daemon.Reloaded{}, fmt.Errorf("%w\nThe configuration depends on settings that take effect only after a "+
				"restart: %s", b.problems(), strings.Join(restart, ", "))
		}
		present = b.out
	}
	a := &present.Agent
	tuned := node.Config{Raft: a.Node.Raft, RequestTimeout: a.Node.RequestTimeout, TrailingLogs: a.Node.TrailingLogs,
		FlushEntries: a.Node.FlushEntries, FlushInterval: a.Node.FlushInterval, Replaces: a.Node.Replaces}
	return daemon.Reloaded{Restart: restart, Debug: a.Debug, Meta: a.Node.Meta, Services: a.Services, Checks: a.Checks,
		Watches: a.Watches, ConfigEntries: a.Node.ConfigEntries, DiscardOutput: a.Node.Agent.DiscardOutput,
		Tokens: a.ACL.Tokens, TokensFile: a.ACL.TokensFile, LogLevel: present.Log.Level, TLS: a.TLS, DNS: a.DNS,
		HTTP: a.HTTP, Cache: a.Cache, RPC: a.RPC, UpdateRate: a.GRPCConfig.UpdateRate, Node: tuned,
		Allowed: a.Telemetry.Allowed, Blocked: a.Telemetry.Blocked, SkippedServices: a.SkippedServices,
		AllowStrangers: a.AllowStrangers}, nil
}

// needRestart names the keys that changed in an agent's files since it started, and that a reload does not apply. Keys
// without effect need no restart.
func needRestart(running, present Runtime) (out []string) {
	for _, name := range names {
		k := keys[name]
		if name == "encrypt" && running.Agent.Secure { // the agent has got that key itself, and uses it already
			continue
		}
		if k.standing == served && !k.reloads && !reflect.DeepEqual(running.written[name], present.written[name]) {
			out = append(out, name)
		}
	}
	return out
}
