package replica

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// scene is a pool with one cluster, whose operator follows a script. The seed chooses the machines, the bounds, and the
// delays of the network.
type scene struct {
	*pool
	t       *testing.T
	a, b, c *poolHost // a leads at first
	lines   bytes.Buffer
}

func playScenes(t *testing.T, scripts map[string]func(*scene)) {
	t.Parallel()
	for name, script := range scripts {
		for seed := range tier.Size[uint64](2, 100) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				s := &scene{pool: newPool(seed, map[string]int{}), t: t}
				defer func() {
					if r := recover(); r != nil || t.Failed() {
						t.Fatalf("violation: %v\n%.9000s", r, &s.lines)
					}
				}()
				s.begin(int(2 * seed % machineKinds)) // the second seed has a durable leader
				script(s)
				for _, h := range s.hosts {
					h.stop()
				}
			})
		}
	}
}

func (s *scene) begin(kind int) {
	s.calm, s.log = true, slog.New(slog.NewTextHandler(&s.lines, nil))
	s.net.Quality.LossPercent, s.net.Quality.HeavyTail, s.clusters[0].name = 0, false, "x"
	s.a = s.add(s.clusters[0], "a", poolAddresses[:3])
	s.a.kind = kind
	s.a.offline(formCall, func(f *folder) error { return f.form(nil) })
	s.b, s.c = s.enter("b", s.a), s.enter("c", s.a)
	s.awaitVoter(s.b, s.c)
	s.write(s.a, s.b, s.c)
	s.pass(2)
}

// enter starts an empty server for the cluster of a peer, in place of any other at its address.
func (s *scene) enter(address addr, peer *poolHost) *poolHost {
	if old := s.at(address); old != nil {
		old.lose()
	}
	h := s.add(peer.cluster, address, []addr{peer.address})
	h.start()
	return h
}

func (s *scene) await(what string, done func() bool) {
	for deadline := s.time.Now() + 300*s.unit; !done(); s.time.RunUntil(s.time.Now() + s.unit/4) {
		require.Less(s.t, s.time.Now(), deadline, what)
	}
}

func (s *scene) awaitVoter(hosts ...*poolHost) {
	for _, h := range hosts {
		s.await("a server joins", func() bool { return h.server.applied.Meta.Config.HasVoter(h.server.self.ID) })
	}
}

func (s *scene) insist(h *poolHost, call func(*poolClient, *Replica) bool) {
	done := false
	h.client(func(c *poolClient, r *Replica) {
		for h.endpoint != nil && !done {
			done = call(c, r)
		}
	})
	s.await("a call succeeds", func() bool { return done })
}

// write applies a command at each server, and checks that it has all acknowledged ones.
func (s *scene) write(hosts ...*poolHost) {
	for _, h := range hosts {
		s.insist(h, func(_ *poolClient, r *Replica) bool { return h.apply(r, 0) && h.read(r) })
	}
}

func (s *scene) transfer(to *poolHost) {
	s.insist(to, func(_ *poolClient, r *Replica) bool {
		return r.Transfer(context.Background(), string(to.address)) == nil
	})
}

func (s *scene) backUp(h *poolHost) poolBackup {
	s.backups[0] = poolBackup{}
	s.insist(h, func(c *poolClient, r *Replica) bool {
		h.backup(c, r)
		return s.backups[0].file != nil
	})
	return s.backups[0]
}

// down stops servers until up starts them.
func (s *scene) down(hosts ...*poolHost) {
	for _, h := range hosts {
		h.gone = true
		h.stop()
	}
}

func (s *scene) up(hosts ...*poolHost) {
	for _, h := range hosts {
		h.gone = false
		h.start()
	}
}

func (s *scene) restart(after time.Duration, hosts ...*poolHost) {
	s.down(hosts...)
	s.pass(after)
	s.up(hosts...)
}

func (s *scene) logged(text string) int { return strings.Count(s.lines.String(), text) }
