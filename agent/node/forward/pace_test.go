package forward

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

// probedWorld has an agent that knows how fast its links are.
func probedWorld(t *testing.T) *world {
	w := newWorld(t)
	for _, server := range w.node("agent").f.host.Local.All() {
		w.node("agent").f.Probe(server, "", func(*wire.Response) {})
		w.deliver()
	}
	return w
}

// respondLate lets a probe of each of some servers take a second, one after the other.
func (w *world) respondLate(servers ...transport.Addr) {
	for _, server := range servers {
		w.run("stall agent " + string(server))
		w.node("agent").f.Probe(server, "", func(*wire.Response) {})
		w.count("", "pass 1s; mend agent "+string(server))
	}
}

// An overloaded server misses probes as a silent one does, but it has shown that it responds to them in the end.
func TestAnAgentProbesOverloadedServersLessOften(t *testing.T) {
	t.Parallel()
	w := probedWorld(t)
	w.respondLate("A", "B", "A", "B", "A")
	require.Zero(t, w.count("probe", "stall agent A; put agent; pass 1.7s"), "only the watch for silence probes, later")
	require.Zero(t, w.count("agent -> B: write", "pass 1s"))
	require.Equal(t, 1, w.count("begins with", "mend agent A"))
	require.Equal(t, 1, w.count("client 1: OK", "commit leader"))
	w.requireEmpty()
}

func TestALostWriteIsRepeatedDuringAnOverload(t *testing.T) {
	t.Parallel()
	w := probedWorld(t)
	w.respondLate("A", "B", "A", "B", "A")
	require.Equal(t, 1, w.count("begins with", "cut agent A; put agent; mend agent A; pass 0.8s"))
	w.requireEmpty()
}

func TestFailoverIsPromptWithoutAnOverload(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*testing.T) *world{
		"one server is slow": func(t *testing.T) *world {
			w := probedWorld(t)
			w.respondLate("A", "A", "A", "A")
			return w
		},
		"the links are long": func(t *testing.T) *world {
			w := newWorld(t)
			w.respondLate("A", "B", "A", "B")
			return w
		},
		"the links have stalled once": func(t *testing.T) *world {
			w := probedWorld(t)
			w.count("", "stall agent A; stall agent B; get agent; pass 20s; mend agent A; mend agent B")
			return w
		},
		"the overload is long over": func(t *testing.T) *world {
			w := probedWorld(t)
			w.respondLate("A", "B", "A", "B", "A")
			w.run("pass 31s")
			return w
		},
		"writes are prompt again after several stalls": func(t *testing.T) *world {
			w := probedWorld(t)
			for _, mend := range slices.Repeat([]string{"mend agent A; mend agent B", "mend agent B; mend agent A"}, 3) {
				w.count("", "stall agent A; stall agent B; put agent; pass 2.5s; "+mend+"; commit leader; pass 0.1s; commit leader")
				w.count("", strings.Repeat("put agent; commit leader; ", 5)+"pass 1s")
			}
			return w
		},
		"probes are prompt again": func(t *testing.T) *world {
			w := probedWorld(t)
			w.respondLate("A", "B", "A", "B", "A")
			for range maxLateRounds - 1 {
				w.node("agent").f.Probe("A", "", func(*wire.Response) {})
				w.deliver()
			}
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := before(t)
			w.node("agent").f.host.Local.Prefer("A")
			require.NotZero(t, w.count("agent -> B: write", "cut agent A; put agent; pass 0.8s"))
			w.requireEmpty()
		})
	}
}
