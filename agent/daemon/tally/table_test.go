package tally

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

var (
	start = time.Unix(1e9, 0)
	once  = wire.Counts{Requests: 1}
)

func keyOf(client string) Key {
	return Key{parts: [parts]string{"agent", client, "curl", "token", "KVS.Get", "shop/"}, kind: keyName}
}

func sum(all map[Key]wire.Counts, part int, value string) (n uint64) {
	for k, c := range all {
		if k.parts[part] == value {
			n += c.Requests
		}
	}
	return n
}

// Whatever a flooder varies, it is named by the rest, and those beside it keep their exact counts.
func TestAFloodHidesNobody(t *testing.T) {
	t.Parallel()
	const flood, others, rounds = 6000, 49, 4
	for _, varied := range [][]int{{name}, {address}, {token}, {userAgent}, {name, address}, {name, token, userAgent},
		{name, token, userAgent, address}} {
		table := New(start)
		quiet := func() {
			for i := range others {
				table.Add(new(keyOf(fmt.Sprint("quiet", i))), once)
			}
		}
		for range rounds {
			quiet()
		}
		table.Advance(start.Add(Period))
		for i := range flood {
			k := keyOf("flooder")
			for _, part := range varied {
				k.parts[part] = fmt.Sprint(i)
			}
			if table.Add(&k, once); i%(flood/2) == 0 {
				quiet()
			}
		}
		require.LessOrEqual(t, len(table.stripes[0].rows), 2*Rows)
		all, _ := table.Read(start.Add(Period), time.Minute, nil)
		require.LessOrEqual(t, len(all), Rows)
		require.EqualValues(t, flood+others*(rounds+2), sum(all, agent, "agent"), varied)
		for i := range others {
			require.EqualValues(t, rounds+2, all[keyOf(fmt.Sprint("quiet", i))].Requests, varied)
		}
		if named := sum(all, address, "flooder"); named > 0 {
			require.EqualValues(t, flood, named, varied)
		} else {
			require.Greater(t, sum(all, address, wire.Several), uint64(flood*9/10), varied)
		}
	}
}

func TestTheHeaviestOfManyAgentsStay(t *testing.T) {
	t.Parallel()
	table := New(start)
	for i := range 5 * Rows {
		k := keyOf("127.0.0.1")
		k.parts[agent] = fmt.Sprint(i)
		table.Add(&k, wire.Counts{Requests: 1 + 99*uint64(max(0, 1-i%Rows))})
	}
	all, _ := table.Read(start, time.Minute, nil)
	require.InDelta(t, Rows-1, len(all), 1)
	for i := range 5 {
		require.EqualValues(t, 100, sum(all, agent, fmt.Sprint(i*Rows)))
	}
}

func TestWindows(t *testing.T) {
	t.Parallel()
	table, now, k := New(start), start, keyOf("a")
	for range 20 * perMinute {
		table.Add(&k, wire.Counts{Requests: uint64(Period / time.Second)})
		now = now.Add(Period)
		table.Advance(now)
		for window, step := range map[time.Duration]time.Duration{2 * Period: Period, time.Minute: Period,
			15 * time.Minute: time.Minute} {
			all, covered := table.Read(now, window, map[Key]uint64{k: 3})
			require.Equal(t, wire.Counts{Requests: uint64(covered / time.Second), Waiting: 3}, all[k])
			require.LessOrEqual(t, covered, window)
			require.GreaterOrEqual(t, covered, min(window-step, now.Sub(start)))
		}
	}
}

func TestNoCountIsLostAmongGoroutines(t *testing.T) {
	t.Parallel()
	table := New(start)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 1000 {
				table.Add(new(keyOf("a")), once)
			}
			table.Advance(start)
		})
	}
	all.Wait()
	rows, _ := table.Read(start, time.Minute, nil)
	require.EqualValues(t, 8000, rows[keyOf("a")].Requests)
}

func TestNames(t *testing.T) {
	t.Parallel()
	for query, want := range map[catalog.Query]string{
		&catalog.KVGetQuery{Key: "shop/a/b"}:                                   "key:shop/",
		&catalog.KVGetQuery{Key: "a\x1b"}:                                      "key:a?",
		&catalog.KVGetQuery{Key: strings.Repeat("a", 999)}:                     "key:*",
		&catalog.NearQuery{Query: &catalog.HealthServiceQuery{Service: "web"}}: "service:web",
		&catalog.FindQuery{Name: "geo-db"}:                                     "query:geo-db",
		&catalog.FindQuery{Name: "8f246b77-f3e1-ff88-5b48-8ec93abf3e05"}:       "",
		&catalog.SessionsQuery{ID: "secret"}:                                   "",
	} {
		k, _ := Describe(&wire.Request{Read: &wire.Read{Query: query}})
		row, hidden := k.Row("", catalog.NewRights("", true))
		require.Equal(t, want, row.Name)
		require.False(t, hidden)
	}
}

func countGet(table *Table, req *wire.Request, resp *wire.Response) {
	k, c := Describe(req)
	table.Add(&k, Outcome(c, resp, Size(resp)))
}

func get() (*wire.Request, *wire.Response) {
	return &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "shop/a"}}, Token: catalog.Fingerprint("t"),
			Origin: wire.Origin{Agent: "server1", Address: "10.0.0.1", UserAgent: "Go-http-client/1.1"}},
		&wire.Response{Answer: &catalog.Answer{Value: &catalog.DirEntry{}}}
}

func TestCountingAllocatesNothing(t *testing.T) {
	table := New(start)
	req, resp := get()
	require.Zero(t, testing.AllocsPerRun(100, func() { countGet(table, req, resp) }))
}

func BenchmarkCount(b *testing.B) {
	b.Run("same", func(b *testing.B) {
		table := New(start)
		req, resp := get()
		for b.Loop() {
			countGet(table, req, resp)
		}
	})
	b.Run("agents", func(b *testing.B) {
		table := New(start)
		req, resp := get()
		for i := 0; b.Loop(); i++ {
			req.Origin.Agent = fmt.Sprint(i % 50_000)
			countGet(table, req, resp)
		}
	})
	b.Run("names", func(b *testing.B) {
		table := New(start)
		req, resp := get()
		for i := 0; b.Loop(); i++ {
			req.Read.Query = &catalog.KVGetQuery{Key: fmt.Sprint(i)}
			countGet(table, req, resp)
		}
	})
}
