package cutover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"concord/agent/node/archive"
	"concord/internal/sys/durable"
)

// leader is the last leader, as it was when it could commit nothing without all running voters.
type leader struct {
	Server
	raft raftStats
	sole bool // it is the only voter, so the operator has promised to stop all writers
}

// fence takes Consul's quorum away, and returns the server that has applied every acknowledged write.
func (c *cutover) fence(ctx context.Context) (*leader, error) {
	first, voters, err := c.meet(ctx)
	if err != nil {
		return nil, err
	}
	c.Marker = markerPrefix + uuid.NewString()
	followers := without(voters, first.Server)
	needed := len(voters) / 2 // with the leader, they are a quorum
	if err := c.stop(ctx, append(without(c.Servers, voters...), followers[needed:]...)...); err != nil {
		return nil, err
	}
	last, err := c.mark(ctx, append(followers[:needed:needed], first.Server))
	if err != nil {
		return nil, err
	}
	if last.raft.Configuration != first.raft.Configuration {
		return nil, errConfiguration
	}
	c.Fenced, last.sole = time.Now(), len(voters) == 1
	if err := c.stop(ctx, without(c.among(c.Stopped, false), last.Server)...); err != nil {
		return last, err
	}
	if last.sole {
		c.Say("%s is the only voter, and accepts writes until it stops: such writes would be lost", c.node(last.Server))
		return last, nil
	}
	c.Say("Writes fail from now on. Waiting for %s to step down", c.node(last.Server))
	return last, c.await(ctx, c.node(last.Server)+" is not fenced", func() error { return last.checkFenced(ctx) })
}

var errConfiguration = errors.New("Consul's voters have changed, so a quorum may have written without the leader: a " +
	"server leaves when it is stopped, or autopilot has removed one")

// meet names the servers, and finds the leader and the voters.
func (c *cutover) meet(ctx context.Context) (first *leader, voters []Server, err error) {
	byNode := map[string]Server{}
	for _, s := range c.Servers {
		self, err := describe(ctx, s)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", s.API.Address(), err)
		}
		if _, twice := byNode[self.Config.NodeName]; twice || !self.Config.Server {
			return nil, nil, fmt.Errorf("%s is a client agent, or a server that is named twice", s.API.Address())
		}
		c.Nodes[s.API.Address()], byNode[self.Config.NodeName] = self.Config.NodeName, s
		if self.Stats.Raft.State == "Leader" {
			first = &leader{Server: s, raft: self.Stats.Raft}
		}
	}
	if first == nil {
		return nil, nil, errors.New("none of the servers is Consul's leader: name all servers")
	}
	var config struct {
		Servers []struct {
			Node  string
			Voter bool
		}
	}
	if err := first.API.Until(ctx).Get("/v1/operator/raft/configuration", nil, &config); err != nil {
		return nil, nil, err
	}
	for _, member := range config.Servers {
		s, named := byNode[member.Node]
		if !named {
			return nil, nil, fmt.Errorf("Consul has the server %q, which is not among the arguments: name all servers", member.Node)
		}
		if member.Voter {
			voters = append(voters, s)
		}
	}
	return first, voters, nil
}

// markerPrefix begins the key by which the snapshot, and later the new cluster, prove that they have the last state.
const markerPrefix = "concord-cutover-"

// mark writes the marker, and returns the leader among the running servers. Consul also needs that write, because it
// saves no snapshot whose last entry is a change of its configuration.
func (c *cutover) mark(ctx context.Context, running []Server) (last *leader, err error) {
	if err := c.save(); err != nil {
		return nil, err
	}
	err = c.await(ctx, "the remaining servers have no leader", func() error {
		for _, s := range running {
			self, err := describe(ctx, s)
			if err != nil || self.Stats.Raft.State != "Leader" {
				continue
			}
			last = &leader{Server: s, raft: self.Stats.Raft}
			return s.API.Until(ctx).Put("/v1/kv/"+c.Marker, nil, []byte("written by migrate cutover, which deletes it again"))
		}
		return errors.New("none of them leads")
	})
	return last, err
}

// checkFenced fails for good after an election, because then another leader may have acknowledged writes.
func (l *leader) checkFenced(ctx context.Context) error {
	self, err := describe(ctx, l.Server)
	switch now := self.Stats.Raft; {
	case err != nil:
		return err
	case now.LastLogTerm != l.raft.LastLogTerm:
		return final{fmt.Errorf("there was an election (the term was %s, and is %s), so it may lack writes",
			l.raft.LastLogTerm, now.LastLogTerm)}
	case now.Configuration != l.raft.Configuration:
		return final{errConfiguration}
	case now.State == "Leader" && !l.sole:
		return errors.New("it still leads, so a follower is still running")
	}
	return nil
}

// checkIdle fails if a sole voter has applied anything besides the marker.
func (l *leader) checkIdle(ctx context.Context) error {
	if !l.sole {
		return nil
	}
	self, err := describe(ctx, l.Server)
	if err == nil && self.Stats.Raft.AppliedIndex > l.raft.AppliedIndex+1 {
		return errors.New("the only voter still gets writes, which would be lost: stop all writers, or add a temporary " +
			"second server")
	}
	return err
}

// stop also waits until the servers no longer respond, because a command may succeed without stopping anything.
func (c *cutover) stop(ctx context.Context, servers ...Server) error {
	if len(servers) == 0 {
		return nil
	}
	for _, s := range servers {
		c.Stopped = append(c.Stopped, s.API.Address())
	}
	if err := c.save(); err != nil {
		return err
	}
	c.Say("Stopping Consul on %s", c.names(servers))
	if err := c.do(ctx, StopConsul, servers, ""); err != nil {
		return err
	}
	return c.await(ctx, "the command "+string(StopConsul)+" has succeeded", func() error {
		return c.checkNoConsul(ctx, servers)
	})
}

// saveSnapshot gives the file its name when Concord has read all of it, and the leader is still fenced.
func (c *cutover) saveSnapshot(ctx context.Context, l *leader) error {
	c.Say("Saving the last snapshot at %s", c.node(l.Server))
	f, err := os.CreateTemp(c.Dir, snapshotFile+".unverified.tmp*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	body, err := l.API.Follow(ctx, "/v1/snapshot", url.Values{"stale": {""}})
	if err != nil {
		return fmt.Errorf("save the snapshot: %w", err)
	}
	defer body.Close()
	stalled := time.AfterFunc(c.Patience, func() { body.Close() })
	defer stalled.Stop()
	state, err := archive.Load(io.TeeReader(body, io.MultiWriter(f, restarts{stalled, c.Patience})), c.Dir)
	if err != nil {
		return fmt.Errorf("verify the snapshot: %w", err)
	}
	defer state.Close()
	if fmt.Sprint(state.Term) != l.raft.LastLogTerm || state.Index <= l.raft.AppliedIndex {
		return fmt.Errorf("the snapshot (term %d, index %d) is not that of the last leader (term %s, index above %d)",
			state.Term, state.Index, l.raft.LastLogTerm, l.raft.AppliedIndex)
	}
	if err := errors.Join(l.checkFenced(ctx), c.checkNoConsul(ctx, without(c.Servers, l.Server))); err != nil {
		return fmt.Errorf("%s is no longer fenced: %w", c.node(l.Server), err)
	}
	if err := l.checkIdle(ctx); err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), os.Rename(f.Name(), c.snapshotPath())); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(c.snapshotPath()))
}

// restarts is a writer that restarts a timer.
type restarts struct {
	timer *time.Timer
	after time.Duration
}

func (r restarts) Write(p []byte) (int, error) {
	r.timer.Reset(r.after)
	return len(p), nil
}

func without(all []Server, left ...Server) []Server {
	return slices.DeleteFunc(slices.Clone(all), func(s Server) bool { return slices.Contains(left, s) })
}
