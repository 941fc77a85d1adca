package httpapi

import (
	"errors"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A datacenter changes, agents see that sooner or later, and a client follows some reads through one of them. It loses
// its connection at any moment, also between two events, and comes back to any agent with the last ID that it got. It
// never gets an older answer than it has, and in the end it has the newest ones.
func TestResumedStreamsSkipNothing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &followers{index: 1, changed: make([]uint64, 3), has: make([]uint64, 3)}
		for range w.agents {
			w.connect(0)
		}
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			read := rapid.IntRange(0, len(w.has)-1).Draw(t, "read")
			agent := rapid.IntRange(0, len(w.agents)-1).Draw(t, "agent")
			switch rapid.SampledFrom([]string{"change", "see", "deliver", "connect"}).Draw(t, "step") {
			case "change":
				w.index++
				w.changed[read] = w.index
			case "see":
				w.see(agent, read, 0)
			case "deliver":
				w.deliver(t, rapid.IntRange(0, 3).Draw(t, "events"))
			case "connect":
				w.connect(agent)
			}
		}
		if w.client == nil {
			w.connect(0)
		}
		for read := range w.has {
			w.see(w.at, read, 0)
		}
		w.deliver(t, len(w.has))
		require.Equal(t, w.changed, w.has)
	})
}

// followers are a datacenter with the index of each read's last change, the feeds of two agents, and a client.
type followers struct {
	index   uint64
	changed []uint64
	agents  [2][3]*state

	at     int       // the client's agent
	client *progress // nil: it has no connection
	id     string
	has    []uint64 // the changes that the client knows
}

// see has an agent read the present answer, for a client that has everything up to an index.
func (w *followers) see(agent, read int, asked uint64) {
	last := w.agents[agent][read]
	s := &state{version: 1, index: max(1, w.changed[read]), applied: w.index, asked: asked, status: 200,
		body: strconv.AppendUint(nil, w.changed[read], 10)}
	if last != nil {
		if s.version, s.asked = last.version, max(asked, last.asked); !s.same(last) {
			s.version++
		}
	}
	w.agents[agent][read] = s
}

func (w *followers) connect(agent int) {
	w.at, w.client = agent, &progress{view: "v"}
	for range w.has {
		w.client.add("dc1", 0)
	}
	w.client.resume(w.id)
	for i := range w.has { // as feed.add does
		if s, upTo := w.agents[agent][i], w.client.wants(i); upTo > 0 && (s == nil || s.applied < upTo) {
			w.see(agent, i, upTo)
		}
	}
}

// deliver gives the client at most so many events. If there are more, they are lost with the connection.
func (w *followers) deliver(t *rapid.T, most int) {
	if w.client == nil {
		return
	}
	_, err := w.client.deliver(func(i int) *state { return w.agents[w.at][i] }, func(i int, s *state, id string) error {
		if most--; most < 0 {
			return errors.New("the connection has ended")
		}
		if id != "" {
			w.id = id
		}
		change, err := strconv.ParseUint(string(s.body), 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, change, w.has[i], "the client got an older answer than it has")
		w.has[i] = change
		return nil
	})
	if err != nil {
		w.client = nil
	}
}

// What a client may see can change while it is away. Then its ID only says how new answers must be.
func TestIDsOfOtherStreams(t *testing.T) {
	t.Parallel()
	new := func() *progress {
		p := &progress{view: "v"}
		for _, dc := range []string{"dc1", "dc2", "dc1", ""} {
			p.add(dc, 0)
		}
		return p
	}
	for _, c := range []struct {
		id          string
		upTo, wants []uint64
	}{
		{"v,dc1=6-9,dc2=5-5", []uint64{6, 5, 6, 0}, []uint64{9, 5, 9, 0}},
		{"w,dc1=6-9,dc2=5-5", []uint64{0, 0, 0, 0}, []uint64{9, 5, 9, 0}},
		{"v,dc1=x,=9-9,dc3=1-2", []uint64{0, 0, 0, 0}, []uint64{0, 0, 0, 0}},
		{"9", []uint64{0, 0, 0, 0}, []uint64{0, 0, 0, 0}},
	} {
		p := new()
		p.resume(c.id)
		for i := range c.upTo {
			require.Equal(t, c.upTo[i], p.reads[i].upTo, c.id)
			require.Equal(t, c.wants[i], p.wants(i), c.id)
		}
	}
}
