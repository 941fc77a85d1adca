package daemon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/mesh/follow"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
)

const management = "5b9c1f60-3a52-4c0e-9d3e-7a1e2b4c6d80"

func withACLs(c *Config) {
	c.Node.ACL.Enabled, c.Node.ACL.InitialManagement = true, management
	c.ACL.Tokens.Agent, c.ACL.Down, c.ACL.TTL = management, ExtendCache, time.Hour
}

// closedServer is a server that denies everything without a token, once its first token exists.
func closedServer(t *testing.T) *Agent {
	t.Helper()
	a := start(t, "server", func(c *Config) {
		withACLs(c)
		c.Node.Server, c.Node.Bootstrap = true, true
	})
	require.Eventually(t, func() bool {
		_, err := a.As(management).Self(within(t))
		return err == nil
	}, soon, 10*time.Millisecond)
	return a
}

// Every method of the agent asks for a permission, or shows nothing. Those that everyone may use are named here.
func TestAgentAsksForPermissions(t *testing.T) {
	t.Parallel()
	a := closedServer(t)
	require.NoError(t, a.As(management).Change(within(t), func(a endpoint.AgentState) error {
		return a.AddService(local.ServiceDefinition{Name: "web", Checks: []local.CheckDefinition{{TTL: time.Minute}}})
	}))
	event := userevent.Event{ID: management, Name: "deploy", Version: 1}
	require.NoError(t, a.As(management).FireEvent(within(t), event))
	free := map[string]bool{"Token": true, "PermissionsKey": true, "Version": true,
		"ServicesChanged": true, "MembersChanged": true, "Roots": true,
		"Accessor": true, "Rights": true, "From": true, "AnonymousToken": true, // the client's own
		"Clients":     true, // the servers of its datacenter ask
		"OnlyPassing": true, // every DNS answer shows it
		"Votes":       true, // a readiness probe has no token
		"Ready":       true, // likewise
		"ExplainDNS":  true, // it shows what the client's own reads return
		"Change":      true} // each change asks for itself
	nobody := reflect.ValueOf(a.As(""))
	for i := range nobody.NumMethod() {
		name := nobody.Type().Method(i).Name
		if free[name] {
			continue
		}
		results := nobody.Method(i).Call(arguments(t, nobody.Method(i).Type()))
		if resp, ok := results[0].Interface().(*wire.Response); ok {
			require.Equal(t, wire.Denied, resp.Code, name)
			continue
		}
		err, _ := results[len(results)-1].Interface().(error)
		if denied := new(catalog.Denied); errors.As(err, &denied) {
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, reflect.Slice, results[0].Kind(), "%s returns something to a client without a token", name)
		require.Zero(t, results[0].Len(), name)
	}
	for name, change := range map[string]func(endpoint.AgentState) error{
		"add": func(a endpoint.AgentState) error { return a.AddService(local.ServiceDefinition{Name: "db"}) },
		"replace": func(a endpoint.AgentState) error {
			return a.AddServiceReplacingChecks(local.ServiceDefinition{Name: "db"})
		},
		"remove": func(a endpoint.AgentState) error { return a.RemoveService("WEB") },
		"check": func(a endpoint.AgentState) error {
			return a.AddCheck(local.CheckDefinition{Name: "disk", TTL: 1})
		},
		"uncheck":     func(a endpoint.AgentState) error { return a.RemoveCheck("service:web") },
		"pass":        func(a endpoint.AgentState) error { return a.SetTTL("service:web", "passing", "") },
		"maintenance": func(a endpoint.AgentState) error { return a.Maintenance("", true, "") },
		"pause":       func(a endpoint.AgentState) error { return a.Maintenance("web", true, "") },
	} {
		denied := new(catalog.Denied)
		require.ErrorAs(t, a.As("").Change(within(t), change), &denied, name)
	}
}

// arguments calls a method about the service web.
func arguments(t *testing.T, method reflect.Type) (all []reflect.Value) {
	for i := range method.NumIn() {
		var v any
		switch method.In(i) {
		case reflect.TypeFor[context.Context]():
			v = within(t)
		case reflect.TypeFor[string]():
			v = "web"
		case reflect.TypeFor[*local.Service]():
			v = &local.Service{Service: catalog.NodeService{ID: "web", Service: "web"}}
		case reflect.TypeFor[follow.Key]():
			v = follow.Key{ID: "web"}
		case reflect.TypeFor[*wire.Request]():
			v = &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "a"}}}
		default:
			all = append(all, reflect.Zero(method.In(i)))
			continue
		}
		all = append(all, reflect.ValueOf(v))
	}
	return all
}

// While no server answers, a client agent goes on with what it knows, or by acl.down_policy.
func TestDownPolicies(t *testing.T) {
	t.Parallel()
	unknown := "00000000-3a52-4c0e-9d3e-7a1e2b4c6d80"
	for _, c := range []struct {
		policy         DownPolicy
		ttl            time.Duration
		known, unknown bool // whether the agent still permits something
	}{
		{ExtendCache, time.Nanosecond, true, false}, {AsyncCache, time.Nanosecond, true, false},
		{DownAllow, time.Nanosecond, true, true}, {DownDeny, time.Nanosecond, false, false},
		{DownDeny, time.Hour, true, false},
	} {
		t.Run(string(c.policy), func(t *testing.T) {
			t.Parallel()
			server := closedServer(t)
			client := start(t, "client", func(cfg *Config) {
				withACLs(cfg)
				cfg.ACL.Down, cfg.ACL.TTL, cfg.Node.HoldTimeout = c.policy, c.ttl, 100*time.Millisecond
				cfg.LAN = Joining{Retry: []string{server.lanAddr().String()}, RetryInterval: 50 * time.Millisecond}
			})
			permits := func(secret string) bool {
				_, err := client.As(secret).Self(within(t))
				return err == nil
			}
			require.Eventually(t, func() bool { return permits(management) }, soon, 10*time.Millisecond)
			if c.policy != DownAllow { // it permits that until the client agent has found the server
				require.False(t, permits(unknown))
			}
			require.NoError(t, server.Close())
			require.Equal(t, c.known, permits(management))
			require.Equal(t, c.unknown, permits(unknown))
		})
	}
}

// A server with acl.down_policy = "deny" refuses tokens that only the primary datacenter could know.
func TestServersDenyWithoutThePrimaryDatacenter(t *testing.T) {
	t.Parallel()
	a := start(t, "server", func(c *Config) {
		withACLs(c)
		c.Node.Server, c.Node.Bootstrap, c.Node.ACL.Primary = true, true, "dc9"
		c.ACL.Down, c.Node.ACL.EndGuests = DownDeny, true
	})
	require.Eventually(t, func() bool {
		_, err := a.As(management).Self(within(t))
		return err != nil && strings.HasPrefix(err.Error(), "Permission denied: ")
	}, soon, 10*time.Millisecond)
}

// The cache shows DNS clients nothing that only an earlier token of the agent could see.
func TestCachedDNSFollowsTheToken(t *testing.T) {
	t.Parallel()
	a := closedServer(t)
	a.live.Store(&Reloaded{Cache: CacheConfig{DNS: true}})
	dns := cachedAnswers{asker{a, func(t *Tokens) string { return t.DNS }}}
	servers := func() int {
		query := &catalog.HealthServiceQuery{Service: catalog.ConsulServiceName}
		resp := dns.Do(within(t), &wire.Request{Read: &wire.Read{Query: query}})
		if resp.Code != wire.OK {
			return -1
		}
		return len(resp.Answer.Value.([]*catalog.CheckServiceNode))
	}
	require.Zero(t, servers())
	require.NoError(t, a.setToken("dns", management))
	require.Eventually(t, func() bool { return servers() == 1 }, soon, 10*time.Millisecond)
	require.NoError(t, a.setToken("dns", ""))
	require.Zero(t, servers())
	require.NoError(t, a.setToken("dns", "unknown"))
	require.Equal(t, -1, servers())
}

// Tokens that operators give to a running agent count before the configuration's, also after a restart.
func TestTokensOfTheAgent(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "acl-tokens.json")
	configured := Tokens{Default: "a", Agent: "b"}
	tokens, err := openTokens(configured, file)
	require.NoError(t, err)
	require.NoError(t, tokens.set("acl_agent_token", "c"))
	require.NoError(t, tokens.set("default", ""))
	require.EqualError(t, tokens.set("x", "c"), `Token "x" is unknown`)
	require.Equal(t, Tokens{Agent: "c"}, *tokens.now.Load())
	require.NoError(t, tokens.configure(Tokens{Default: "a", Agent: "b", DNS: "d"}, tokens.path))
	require.Equal(t, Tokens{Agent: "c", DNS: "d"}, *tokens.now.Load())

	tokens, err = openTokens(configured, file)
	require.NoError(t, err)
	require.Equal(t, Tokens{Default: "a", Agent: "c"}, *tokens.now.Load(), "an empty one is forgotten")
	require.Equal(t, catalog.Fingerprint("a"), tokens.now.Load().own().Default)
	require.NoError(t, os.Remove(file))
	require.NoError(t, os.MkdirAll(filepath.Join(file, "x"), 0o700)) // so it cannot be written
	before := *tokens.now.Load()
	for _, name := range []string{"agent", "dns"} {
		require.Error(t, tokens.set(name, "lost"))
		tokens.merge()
		require.Equal(t, before, *tokens.now.Load(), "what is not on disk has no effect")
	}
	require.NotContains(t, tokens.changed, "dns")
	tokens, err = openTokens(configured, filepath.Join(file, "x"))
	require.Nil(t, tokens)
	require.Error(t, err)
}
