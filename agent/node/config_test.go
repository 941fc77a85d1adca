package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Validate accepts what is just within the bounds, and names everything else.
func TestConfigProblems(t *testing.T) {
	t.Parallel()
	valid := Config{ID: "a", Name: "a", Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300", Server: true}
	valid.Coordinates = valid.Coordinates.withDefaults()
	for want, change := range map[string]func(*Config){
		"":                       func(*Config) {},
		"ID is missing":          func(c *Config) { c.ID = "" },
		"Name is missing":        func(c *Config) { c.Name = "" },
		"Address is missing":     func(c *Config) { c.Address = "" },
		"RPCAddr is missing":     func(c *Config) { c.RPCAddr = "" },
		"are mutually exclusive": func(c *Config) { c.Bootstrap, c.Expect = true, 3 },
		"only a server can":      func(c *Config) { c.Server, c.Expect = false, 3 },
		"only a server":          func(c *Config) { c.Server, c.Bootstrap = false, true },
		"the times and":          func(c *Config) { c.Coordinates.Interval = 0 },
		"the times":              func(c *Config) { c.Coordinates.Rate = 0 },
		"must be positive":       func(c *Config) { c.Coordinates.Period = 0 },
		"1 to 128":               func(c *Config) { c.Coordinates.BatchSize = catalog.MaxCoordinates + 1 },
		"batches of":             func(c *Config) { c.Coordinates.BatchSize = 0 },
		"number of batches of":   func(c *Config) { c.Coordinates.MaxBatches = 0 },
	} {
		cfg := valid
		change(&cfg)
		if err := cfg.Validate(); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
	for _, change := range []func(*Config){
		func(c *Config) { c.Bootstrap = true }, func(c *Config) { c.Expect = 3 }, func(c *Config) { c.Server = false },
		func(c *Config) { c.Coordinates = CoordinateConfig{1, 1, 1, 1, 1} },
	} {
		cfg := valid
		change(&cfg)
		require.NoError(t, cfg.Validate())
	}
	require.Equal(t, 50*time.Millisecond, RaftTiming(1).HeartbeatInterval)
	require.Equal(t, 150*time.Millisecond, RaftTiming(5).HeartbeatInterval)
	require.Equal(t, 3*time.Second, RaftTiming(5).ElectionTimeout)
}
