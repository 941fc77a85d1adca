package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
)

// servers answers the requests of an agent, and says whose rights each had. Only the tokens in may can write.
type servers struct {
	*testing.T
	l   *State
	now time.Duration
	may map[string]bool
}

// serve answers until there are no more requests. Each line is a token with what it registers or removes.
func (s *servers) serve() (all []string) {
	for ops := s.l.Output().Requests; len(ops) > 0; ops = s.l.Output().Requests {
		for _, op := range ops {
			var r Reply
			switch c := op.Command.(type) {
			case *catalog.Register:
				what := "node"
				if c.Service != nil {
					what = c.Service.Service
				} else if len(c.Checks) > 0 {
					what = c.Checks[0].Name
				}
				require.Equal(s, what != "node" && !s.may["agent"], c.SkipNodeUpdate)
				require.Equal(s, c.SkipNodeUpdate, c.NodeID != "", "else it could write under another node's name")
				all = append(all, op.Token+" "+what)
			case *catalog.Deregister:
				all = append(all, op.Token+" -"+c.ServiceID+c.CheckID)
			default:
				require.Equal(s, "agent", op.Token)
				if op.After != 0 {
					continue // no change comes
				}
				r.Answers = []catalog.Answer{{Value: (*catalog.NodeServices)(nil)}, {Value: []*catalog.HealthCheck{}}}
			}
			if op.Command != nil && !s.may[op.Token] {
				r.Result = catalog.Result{Err: "Permission denied", Denied: true}
			}
			s.l.Replied(s.now, op.ID, r)
		}
	}
	return all
}

// An agent registers each thing with its own token. What is denied is tried again with the next full sync, or when the
// agent gets other tokens. Without the permission for its node it still registers services.
func TestTokensOfRequests(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.Tokens = Tokens{Agent: "agent", Configured: "files", Default: "any"}
	s := &servers{t, New(cfg, prng.New(1), 0), 0, map[string]bool{"web": true}}
	require.NoError(t, s.l.LoadConfigServices(0, []ServiceDefinition{{Name: "db"}}, nil))
	require.NoError(t, s.l.AddService(0, ServiceDefinition{Name: "web", Token: []byte("web")}))
	require.NoError(t, s.l.AddService(0, ServiceDefinition{Name: "api"}))
	require.NoError(t, s.l.AddCheck(0, CheckDefinition{Name: "disk", TTL: time.Hour, Token: []byte("ops"),
		Status: catalog.HealthPassing}))
	s.l.Tick(0)
	require.Equal(t, []string{"agent node", "ops disk", "files db", "web web", "any api"}, s.serve())
	require.Empty(t, s.serve(), "what is denied waits")

	s.may = map[string]bool{"agent": true, "files": true, "new": true}
	tokens := cfg.Tokens
	tokens.Default = "new"
	s.l.SetTokens(0, tokens)
	s.l.Tick(0)
	require.Equal(t, []string{"agent node", "ops disk", "new api", "files db", "web web"}, s.serve())

	s.may = map[string]bool{"web": true} // the agent's token comes first, and then that of the service
	require.NoError(t, s.l.RemoveService(0, "web"))
	require.Equal(t, []string{"agent -web", "web -web"}, s.serve())
}

// A service whose token may not bring code into proxies is in the catalog all the same, without the code. This agent
// still has it for the proxy beside it.
func TestServicesWithoutTheirCode(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	l := New(cfg, prng.New(1), 0)
	config := catalog.ProxyConfig{DestinationServiceName: "web", Config: map[string]any{"protocol": "http",
		"envoy_tracing_json": "{}"}}
	def := ServiceDefinition{ID: "web-proxy", Name: "web-proxy", Kind: catalog.KindProxy, Port: 7, Proxy: config.Proxy()}
	require.True(t, l.BringsCode(&def))
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{def}, nil))
	require.False(t, l.BringsCode(&def), "it is there")
	l.Tick(0)
	stored, denied := &catalog.NodeServices{Node: &catalog.Node{ID: cfg.NodeID, Node: cfg.Node, Address: cfg.Address,
		TaggedAddresses: cfg.TaggedAddresses, Meta: cfg.Meta}, Services: map[string]*catalog.NodeService{}}, 0
	serve := func() {
		for ops := l.Output().Requests; len(ops) > 0; ops = l.Output().Requests {
			for _, op := range ops {
				r := Reply{}
				switch c := op.Command.(type) {
				case *catalog.Register:
					if c.Service != nil && len(c.Service.Proxy.Code()) > 0 {
						denied++
						r.Result = catalog.Result{Err: "Permission denied", Denied: true}
					} else if c.Service != nil {
						stored.Services[c.Service.ID] = c.Service
					}
				case nil:
					if op.After != 0 {
						continue
					}
					r.Answers = []catalog.Answer{{Value: stored}, {Value: []*catalog.HealthCheck{}}}
				}
				l.Replied(0, op.ID, r)
			}
		}
	}
	serve()
	require.Equal(t, 1, denied)
	require.Equal(t, "http", stored.Services["web-proxy"].Proxy.Config().Config["protocol"])
	own, _ := l.Service("web-proxy")
	require.True(t, own.InSync)
	require.Equal(t, config.Proxy(), own.Service.Proxy)
	l.ServerUp(0) // the next full sync tries again: the token may have got the permission
	l.Tick(time.Hour)
	serve()
	require.Equal(t, 2, denied)
}
