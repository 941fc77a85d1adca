package conformance

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// Consul's client writes, reads and deletes a limit that stops all other requests. It names tokens, too.
func TestRateLimitEntry(t *testing.T) {
	t.Parallel()
	a, _ := fullServer(t)
	c, err := api.NewClient(&api.Config{Address: fmt.Sprint("127.0.0.1:", a.HTTP)})
	require.NoError(t, err)
	token, _, err := c.ACL().TokenCreate(&api.ACLToken{Name: "deploy"}, nil)
	require.NoError(t, err)
	require.Equal(t, "deploy", token.Name)
	config := &api.GlobalRateLimitConfig{ReadRate: new(float64), WriteRate: new(float64), Priority: true,
		ExcludeEndpoints: []string{"Status.Leader"}}
	_, _, err = c.ConfigEntries().Set(&api.GlobalRateLimitConfigEntry{Kind: api.RateLimit, Name: "global",
		Config: config}, nil)
	require.NoError(t, err)
	await := func(refused bool) {
		testcluster.Eventually(t, "the limit", func() string {
			if _, err := c.KV().Put(&api.KVPair{Key: "a"}, nil); (err != nil) != refused {
				return fmt.Sprint("a write with the error ", err)
			}
			return ""
		})
	}
	await(true)
	read, _, err := c.ConfigEntries().Get(api.RateLimit, "global", nil)
	require.NoError(t, err)
	require.Equal(t, config, read.(*api.GlobalRateLimitConfigEntry).Config)
	_, err = c.ConfigEntries().Delete(api.RateLimit, "global", nil)
	require.NoError(t, err)
	await(false)
}

// Consul's client sends 0 for each rate that its caller leaves out. That limits nothing.
func TestRequestLimitEntry(t *testing.T) {
	t.Parallel()
	a, _ := fullServer(t)
	c, err := api.NewClient(&api.Config{Address: fmt.Sprint("127.0.0.1:", a.HTTP)})
	require.NoError(t, err)
	limit := &api.RateLimitIPConfigEntry{Kind: api.RateLimitIPConfig, Name: "all", Mode: "enforcing",
		Meta: map[string]string{"by": "test"}, WriteRate: 1000, KV: &api.ReadWriteRatesConfig{WriteRate: 0.001},
		DNS: &api.ReadWriteRatesConfig{ReadRate: 5}}
	_, _, err = c.ConfigEntries().Set(limit, nil)
	require.NoError(t, err)
	testcluster.Eventually(t, "the limit", func() string {
		if _, err := c.KV().Put(&api.KVPair{Key: "a"}, nil); err == nil {
			return "a write passed"
		} else if status := (api.StatusError{}); !errors.As(err, &status) || status.Code != 429 {
			return err.Error()
		}
		return ""
	})
	_, _, err = c.KV().Get("a", nil)
	require.NoError(t, err)
	all, _, err := c.ConfigEntries().List(api.RateLimitIPConfig, nil)
	require.NoError(t, err)
	limit.CreateIndex, limit.ModifyIndex = all[0].GetCreateIndex(), all[0].GetModifyIndex()
	require.Equal(t, []api.ConfigEntry{limit}, all)
	_, err = c.ConfigEntries().Delete(api.RateLimitIPConfig, "all", nil)
	require.NoError(t, err)
}
