package main

import (
	"context"
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/lab"
)

var system = lab.Machine(func() *queue { return new(queue) }, lab.Operations[*queue]{
	"put":  func(c lab.Client[*queue]) (any, error) { return put(c, c.Replica, fmt.Append(nil, c.Rand.IntN(100))) },
	"take": func(c lab.Client[*queue]) (any, error) { return take(c, c.Replica) },
	"done": func(c lab.Client[*queue]) (any, error) { return done(c, c.Replica, fmt.Sprint(c.Rand.IntN(12))) },
	"get": func(c lab.Client[*queue]) (any, error) {
		return c.Machine.get(c, c.Replica, fmt.Sprint(c.Rand.IntN(6)))
	},
	"expire": func(c lab.Client[*queue]) (any, error) {
		return nil, c.Lead(func(ctx context.Context, term uint64) error {
			return c.Machine.expire(ctx, c.Replica, term, func() {})
		})
	},
})

// Each seed opens about a hundred databases on a real disk, so only -seeds asks for many.
func TestSeeds(t *testing.T) {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "seed" || f.Name == "seeds" })
	if !given {
		require.NoError(t, flag.Set("seeds", tier.Size("2", "30")))
	}
	system.Requests = 20
	lab.Test(t, system)
}
