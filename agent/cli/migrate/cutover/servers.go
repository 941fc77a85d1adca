package cutover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/agent/cli/client"
	"concord/internal/sys/sleep"
)

// self has what the cutover needs of /v1/agent/self.
type self struct {
	Config struct {
		NodeName string
		Server   bool
	}
	Stats struct{ Raft raftStats }
}

type raftStats struct {
	State         string
	LastLogTerm   string `json:"last_log_term"`
	AppliedIndex  uint64 `json:"applied_index,string"`
	Configuration string `json:"latest_configuration"`
}

const (
	// responsePatience bounds a request that needs no leader.
	responsePatience = 5 * time.Second
	pollPause        = 50 * time.Millisecond
)

func describe(ctx context.Context, s Server) (out self, err error) {
	ctx, cancel := context.WithTimeout(ctx, responsePatience)
	defer cancel()
	err = s.API.Until(ctx).Get("/v1/agent/self", nil, &out)
	return out, err
}

// checkNoConsul fails if Consul responds at one of the servers. Only Concord has the route, which needs no token.
func (c *cutover) checkNoConsul(ctx context.Context, servers []Server) error {
	ctx, cancel := context.WithTimeout(ctx, responsePatience)
	defer cancel()
	return errors.Join(inParallel(servers, func(s Server) error {
		if status, _, _, err := s.API.Read(ctx, "/v1/agent/ready", nil); err == nil && status == http.StatusNotFound {
			return fmt.Errorf("Consul is running on %s", c.node(s))
		}
		return nil
	})...)
}

var errOutdated = errors.New("Consul has had a leader since the snapshot, so the snapshot may lack its latest writes")

// checkStillFenced is checkNoConsul once Consul should be masked. It remembers a Consul that could accept writes.
func (c *cutover) checkStillFenced(ctx context.Context) error {
	running := c.checkNoConsul(ctx, c.Servers)
	if running != nil && c.Ended.IsZero() && !c.Outdated {
		c.Outdated = slices.ContainsFunc(c.Servers, func(s Server) bool { return c.servesConsul(ctx, s) })
		running = errors.Join(running, c.save())
	}
	switch {
	case c.Outdated:
		return fmt.Errorf("%w. If Concord has run, save its snapshot, stop it, and move the directory server in each data "+
			"directory aside. Stop each Consul that has started without its Raft data: it is empty. Undo all that mask-consul "+
			"has done, and start Consul on all servers. Then delete %s and each initial.snap, and begin again", errOutdated, c.path())
	case running != nil:
		return fmt.Errorf("%w. If you went back to Consul on purpose, delete %s and begin again. Otherwise stop it",
			running, c.path())
	}
	return nil
}

// servesConsul tells whether a server is Consul's and has a leader. One without the marker has formed an empty cluster.
// One that refuses the token may have either state, so it counts.
func (c *cutover) servesConsul(ctx context.Context, s Server) bool {
	ctx, cancel := context.WithTimeout(ctx, responsePatience)
	defer cancel()
	var leader string
	if c.checkNoConsul(ctx, []Server{s}) == nil || s.API.Until(ctx).Get("/v1/status/leader", nil, &leader) != nil ||
		leader == "" {
		return false
	}
	status, _, _, _ := s.API.Read(ctx, "/v1/kv/"+c.Marker, nil)
	return status != http.StatusNotFound
}

// awaitConcord ends when the new cluster has the last snapshot and accepts writes, and all servers are ready.
func (c *cutover) awaitConcord(ctx context.Context) error {
	c.Say("Waiting for Concord to load the snapshot")
	first := c.Servers[0]
	if err := c.awaitReady(ctx, first); err != nil {
		return err
	}
	err := c.await(ctx, "Concord does not serve Consul's last state", func() error {
		if err := c.findMarker(ctx, first); err != nil {
			return err
		}
		return c.removeMarker(ctx, first)
	})
	ended := time.Now()
	if err == nil {
		err = c.awaitReady(ctx, c.Servers...)
	}
	if err != nil {
		return err
	}
	c.Ended = ended
	return c.save()
}

func (c *cutover) awaitReady(ctx context.Context, servers ...Server) error {
	return c.await(ctx, "Concord is not ready (see its log, and 'doctor')", func() error {
		ctx, cancel := context.WithTimeout(ctx, responsePatience)
		defer cancel()
		return errors.Join(inParallel(servers, func(s Server) error {
			if _, err := s.API.Until(ctx).Do(http.MethodGet, "/v1/agent/ready", nil, nil); err != nil {
				return fmt.Errorf("%s: %w", c.node(s), err)
			}
			return nil
		})...)
	})
}

var (
	errNotLoaded = fmt.Errorf("its servers have not loaded the snapshot. Stop them, move the directory server in "+
		"each data directory aside, and put the snapshot there as initial.snap: %s has not done that", CopySnapshot)
	errTokenRefused = errors.New("it refuses the token. Give a token that was valid in Consul, and has not expired. " +
		"If you have done so, look in the servers' logs whether they have loaded initial.snap")
)

func (c *cutover) findMarker(ctx context.Context, s Server) error {
	if c.Loaded {
		return nil
	}
	_, err := s.API.Until(ctx).Do(http.MethodGet, "/v1/kv/"+c.Marker, nil, nil)
	status, responded := errors.AsType[*client.StatusError](err)
	switch {
	case responded && status.Code == http.StatusNotFound:
		return final{errNotLoaded}
	case responded && status.Code == http.StatusForbidden:
		return final{errTokenRefused}
	case err != nil:
		return err
	}
	c.Loaded = true
	return c.save()
}

// removeMarker succeeds only if the cluster accepts writes.
func (c *cutover) removeMarker(ctx context.Context, s Server) error {
	_, err := s.API.Until(ctx).Delete("/v1/kv/"+c.Marker, nil)
	return err
}

// final is an error that no waiting ends.
type final struct{ error }

// await repeats a check until it passes, or patience ends.
func (c *cutover) await(ctx context.Context, otherwise string, check func() error) error {
	for deadline := time.Now().Add(c.Patience); ; {
		err := check()
		if err == nil {
			return nil
		}
		if _, ends := errors.AsType[final](err); ends || time.Now().After(deadline) {
			return fmt.Errorf("%s: %w", otherwise, err)
		}
		if !sleep.For(ctx, pollPause) {
			return context.Cause(ctx)
		}
	}
}

func (c *cutover) do(ctx context.Context, step Step, servers []Server, input string) error {
	return errors.Join(c.each(ctx, step, servers, input)...)
}

// each lets the commands finish after an interrupt. A stop that went on at its host could undo the next start.
func (c *cutover) each(ctx context.Context, step Step, servers []Server, input string) []error {
	if ctx.Err() != nil {
		return slices.Repeat([]error{context.Cause(ctx)}, len(servers))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Patience)
	defer cancel()
	return inParallel(servers, func(s Server) error {
		if err := c.Do(ctx, step, s.Host, c.node(s), input); err != nil {
			return fmt.Errorf("%s has failed on %s: %w", step, c.node(s), err)
		}
		return nil
	})
}

func inParallel(servers []Server, do func(Server) error) []error {
	errs := make([]error, len(servers))
	var all sync.WaitGroup
	for i, s := range servers {
		all.Go(func() { errs[i] = do(s) })
	}
	all.Wait()
	return errs
}

func (c *cutover) node(s Server) string { return c.Nodes[s.API.Address()] }

func (c *cutover) names(servers []Server) string {
	var names []string
	for _, s := range servers {
		names = append(names, c.node(s))
	}
	return strings.Join(names, ", ")
}
