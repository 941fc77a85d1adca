package conformance

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// localHealth is what an agent says of its own services, without asking a server.
func localHealth(t *testing.T, agent *api.Client) {
	a := agent.Agent()
	require.NoError(t, a.ServiceRegister(&api.AgentServiceRegistration{ID: "mail-1", Name: "mail", Port: 25,
		Check: &api.AgentServiceCheck{CheckID: "mail-ttl", TTL: "60s", Status: api.HealthWarning}}))
	require.NoError(t, a.CheckRegister(&api.AgentCheckRegistration{ID: "mail-tcp", Name: "tcp", ServiceID: "mail-1",
		AgentServiceCheck: api.AgentServiceCheck{TTL: "60s", Status: api.HealthPassing}}))
	health := func(want string) {
		t.Helper()
		got, info, err := a.AgentHealthServiceByID("mail-1")
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, "mail", info.Service.Service)
		got, all, err := a.AgentHealthServiceByName("mail")
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Len(t, all, 1)
	}
	health(api.HealthWarning)
	require.NoError(t, a.PassTTL("mail-ttl", "up"))
	health(api.HealthPassing)
	require.NoError(t, a.FailTTL("mail-ttl", "down"))
	health(api.HealthCritical)
	require.NoError(t, a.PassTTL("mail-ttl", "up"))
	require.NoError(t, a.EnableServiceMaintenance("mail-1", "a new disk"))
	health(api.HealthCritical) // so the client reads maintenance
	checks, err := a.ChecksWithFilter(`ServiceID == "mail-1"`)
	require.NoError(t, err)
	require.Equal(t, "a new disk", checks["_service_maintenance:mail-1"].Notes)
	require.NoError(t, a.DisableServiceMaintenance("mail-1"))
	require.NoError(t, a.EnableNodeMaintenance("moving"))
	health(api.HealthCritical)
	require.NoError(t, a.DisableNodeMaintenance())
	require.NoError(t, a.CheckDeregister("mail-tcp"))
	health(api.HealthPassing)
	require.NoError(t, a.ServiceDeregister("mail-1"))
	services, err := a.Services()
	require.NoError(t, err)
	require.NotContains(t, services, "mail-1")
}

func queries(t *testing.T, server, agent *api.Client) {
	require.NoError(t, agent.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "shop", Tags: []string{"v2"},
		Check: &api.AgentServiceCheck{TTL: "60s", Status: api.HealthPassing}}))
	q := &api.PreparedQueryDefinition{Name: "geo-", Service: api.ServiceQuery{Service: "${match(1)}", OnlyPassing: true,
		Tags: []string{"v2"}}, DNS: api.QueryDNSOptions{TTL: "7s"},
		Template: api.QueryTemplate{Type: "name_prefix_match", Regexp: "^geo-(.+)$"}}
	id, _, err := agent.PreparedQuery().Create(q, nil)
	require.NoError(t, err)
	testcluster.Eventually(t, "the query finds the service", func() string {
		found, _, err := server.PreparedQuery().Execute("geo-shop", nil)
		if err != nil || len(found.Nodes) != 1 || found.Service != "shop" || found.DNS.TTL != "7s" {
			return fmt.Sprint(found, err)
		}
		return ""
	})
	q.ID, q.Service.Tags = id, []string{"v3"}
	_, err = server.PreparedQuery().Update(q, nil)
	require.NoError(t, err)
	found, _, err := agent.PreparedQuery().Execute("geo-shop", nil)
	require.NoError(t, err)
	require.Empty(t, found.Nodes)
	all, _, err := agent.PreparedQuery().List(nil)
	require.NoError(t, err)
	require.Len(t, all, 1)
	_, err = agent.PreparedQuery().Delete(id, nil)
	require.NoError(t, err)
	_, _, err = agent.PreparedQuery().Get(id, nil)
	require.ErrorContains(t, err, "Query not found")
	require.NoError(t, agent.Agent().ServiceDeregister("shop"))
}

// telemetry is what tools for operators ask an agent.
func telemetry(t *testing.T, server, agent *api.Client) {
	host, err := server.Agent().Host()
	require.NoError(t, err)
	require.Contains(t, host, "Memory")
	usage, _, err := server.Operator().Usage(nil)
	require.NoError(t, err)
	require.Equal(t, 4, usage.Usage["dc1"].Nodes)
	version, err := agent.Agent().Version()
	require.NoError(t, err)
	require.Contains(t, version["HumanVersion"], "concord")
	testcluster.Eventually(t, "metrics of a whole interval", func() string {
		m, err := server.Agent().Metrics()
		if err != nil || len(m.Gauges) == 0 || len(m.Samples) == 0 {
			return fmt.Sprint(m, err)
		}
		return ""
	})
	stop := make(chan struct{})
	defer close(stop)
	lines, err := agent.Agent().Monitor("debug", stop, nil)
	require.NoError(t, err)
	testcluster.Eventually(t, "a line of the log", func() string {
		// something to tell
		require.NoError(t, agent.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "told"}))
		require.NoError(t, agent.Agent().ServiceDeregister("told"))
		select {
		case line := <-lines:
			if line != "" {
				return ""
			}
		case <-time.After(100 * time.Millisecond):
		}
		return "none"
	})
}

func snapshots(t *testing.T, server, agent *api.Client) {
	put := func(value string) {
		_, err := agent.KV().Put(&api.KVPair{Key: "saved", Value: []byte(value)}, nil)
		require.NoError(t, err)
	}
	put("before")
	body, meta, err := agent.Snapshot().Save(nil)
	require.NoError(t, err)
	defer body.Close()
	require.NotZero(t, meta.LastIndex)
	archive, err := io.ReadAll(body)
	require.NoError(t, err)
	put("after")
	require.NoError(t, server.Snapshot().Restore(nil, bytes.NewReader(archive)))
	p, _, err := server.KV().Get("saved", nil)
	require.NoError(t, err)
	require.Equal(t, "before", string(p.Value))
}

// watches runs the plans that `consul watch` and consul-template are built on.
func watches(t *testing.T, a *testcluster.Agent, agent *api.Client) {
	seen := make(chan string, 100)
	for kind, params := range map[string]map[string]any{
		"key": {"key": "seen/a"}, "keyprefix": {"prefix": "seen/"}, "services": {}, "nodes": {},
		"service": {"service": "seen", "passingonly": true}, "checks": {"service": "seen"}, "event": {"name": "seen"},
	} {
		params["type"] = kind
		plan, err := watch.Parse(params)
		require.NoError(t, err)
		plan.Handler = func(_ uint64, v any) { seen <- fmt.Sprintf("%s %v", kind, count(v)) }
		done := make(chan struct{})
		go func() {
			defer close(done)
			plan.Run(fmt.Sprintf("127.0.0.1:%d", a.HTTP))
		}()
		defer func() {
			plan.Stop()
			<-done
		}()
	}
	_, err := agent.KV().Put(&api.KVPair{Key: "seen/a"}, nil)
	require.NoError(t, err)
	require.NoError(t, agent.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "seen",
		Check: &api.AgentServiceCheck{TTL: "60s", Status: api.HealthPassing}}))
	_, _, err = agent.Event().Fire(&api.UserEvent{Name: "seen"}, nil)
	require.NoError(t, err)
	missing := map[string]bool{"key 1": true, "keyprefix 1": true, "service 1": true, "checks 1": true, "event 1": true,
		"nodes 4": true}
	for deadline := time.After(testcluster.Patience); len(missing) > 0; {
		select {
		case s := <-seen:
			delete(missing, s)
		case <-deadline:
			t.Fatal("not seen: ", missing)
		}
	}
	require.NoError(t, agent.Agent().ServiceDeregister("seen"))
}

// count is how many things a watch has found.
func count(v any) int {
	switch v := v.(type) {
	case *api.KVPair:
		if v == nil {
			return 0
		}
		return 1
	case api.KVPairs:
		return len(v)
	case []*api.ServiceEntry:
		return len(v)
	case []*api.HealthCheck:
		return len(v)
	case []*api.UserEvent:
		return len(v)
	case []*api.Node:
		return len(v)
	}
	return -1
}
