package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/protocol"
	"concord/replica"
)

// lock counts its holders. "take if free" is the correct command, and "take" leaves the check to the client.
type lock struct{ holders int }

func (l *lock) Apply(_ uint64, command []byte) []byte {
	switch string(command) {
	case "release":
		l.holders = 0
	case "take if free":
		if l.holders > 0 {
			return []byte("busy")
		}
		fallthrough
	default:
		l.holders++
	}
	return fmt.Append(nil, l.holders)
}

func (l *lock) Snapshot() io.WriterTo     { return strings.NewReader(fmt.Sprint(l.holders)) }
func (l *lock) Restore(r io.Reader) error { _, err := fmt.Fscan(r, &l.holders); return err }

type lockClient = Client[*lock]

func lockSystem(operation func(lockClient) (any, error)) *System {
	return Machine(func() *lock { return new(lock) }, Operations[*lock]{"try": operation, "release": applying("release")})
}

func applying(command string) func(lockClient) (any, error) {
	return func(c lockClient) (any, error) { return c.Replica.Apply(c, []byte(command)) }
}

func holdersAt(c lockClient) (holders int, err error) {
	err = c.Replica.Read(c, func() { holders = c.Machine.holders })
	return holders, err
}

var errBusy = errors.New("another client holds the lock")

// lookAndTake sends a command if the lock is free, and returns errBusy unless that makes it the only holder.
func lookAndTake(command string) func(lockClient) (any, error) {
	return func(c lockClient) (any, error) {
		if holders, err := holdersAt(c); err != nil || holders > 0 {
			return false, err
		}
		holders, err := c.Replica.Apply(c, []byte(command))
		if err == nil && string(holders) != "1" {
			return nil, errBusy
		}
		return true, err
	}
}

func lookDirectlyAndTake(c lockClient) (any, error) {
	before := c.Machine.holders
	_, err := c.Replica.Apply(c, []byte("take"))
	return before, err
}

func TestWrongOperationsFail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		operation func(lockClient) (any, error)
		want      string
	}{
		"race":                {lookAndTake("take"), "error: try at . returned the error: another client holds the lock"},
		"unexpected conflict": {lookAndTake("take if free"), "error: .* return it as its value"},
		"read without Read":   {lookDirectlyAndTake, "linearizability: try at .* inside Replica.Read"},
		"stale second read": {func(c lockClient) (any, error) {
			var stale int
			err := c.Replica.ReadStale(c, func() { stale = c.Machine.holders })
			if err != nil {
				return nil, err
			}
			_, err = holdersAt(c)
			return stale, err
		}, "linearizability: try at"},
		"two reads taken for one": {func(c lockClient) (any, error) {
			first, err1 := holdersAt(c)
			second, err2 := holdersAt(c)
			if err := errors.Join(err1, err2); err != nil || first == second {
				return first, err
			}
			return nil, errors.New("it has changed")
		}, "error: .* it has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := Machine(func() *lock { return new(lock) },
				Operations[*lock]{"try": c.operation, "take": applying("take"), "release": applying("release")})
			small := firstFailure(t, s).Shrink()
			t.Logf("seed %d: %v\n%v", small.Seed, small.Violation, small)
			require.Regexp(t, c.want, small.Violation.Error())
			require.LessOrEqual(t, len(small.plan.requests), 6)
			events := small.events()
			require.Contains(t, events[violationIn(t, events)-1].Text, "try → ")
			require.NoError(t, small.WriteHTML(new(bytes.Buffer), ""))
		})
	}
}

func statsOf(t *testing.T, s *System, seeds uint64) (total Stats) {
	for seed := range seeds {
		run, err := s.Run(seed + 1)
		require.NoError(t, err)
		require.Nil(t, run.Violation, "seed %d", run.Seed)
		total.add(&run.Stats)
	}
	return total
}

func TestCorrectOperationsHold(t *testing.T) {
	t.Parallel()
	clock := 0
	for name, c := range map[string]struct {
		operation       func(lockClient) (any, error)
		errs, unchecked bool
	}{
		"error of a read": {errs: true, operation: func(c lockClient) (any, error) {
			if holders, err := holdersAt(c); err != nil || holders > 0 {
				return holders, err
			}
			return nil, errors.New("not found")
		}},
		"error of a command": {errs: true, operation: func(c lockClient) (any, error) {
			result, err := c.Replica.Apply(c, []byte("take if free"))
			if string(result) == "busy" {
				return nil, errBusy
			}
			return result, err
		}},
		"conflict as the value": {operation: func(c lockClient) (any, error) {
			took, err := lookAndTake("take if free")(c)
			if errors.Is(err, errBusy) {
				return err, nil
			}
			return took, err
		}},
		"reads around commands": {operation: func(c lockClient) (any, error) {
			before, err1 := holdersAt(c)
			_, err2 := c.Replica.Apply(c, fmt.Append(nil, "take after ", before))
			after, err3 := holdersAt(c)
			return fmt.Sprint(before, after), errors.Join(err1, err2, err3)
		}},
		"commands that vary": {unchecked: true, operation: func(c lockClient) (any, error) {
			clock++
			return c.Replica.Apply(c, fmt.Append(nil, "take at ", clock))
		}},
		"success after a failure": {unchecked: true, operation: func(c lockClient) (any, error) {
			_, _ = c.Replica.Apply(c, []byte("take"))
			return "ok", nil
		}},
		"errors that hide their cause": {unchecked: true, operation: func(c lockClient) (any, error) {
			if _, err := c.Replica.Apply(c, []byte("take")); err != nil {
				return nil, errors.New("try again")
			}
			return nil, nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			total := statsOf(t, lockSystem(c.operation), tier.Size[uint64](6, 200))
			require.Equal(t, c.errs, total.Errors["try"] > 0)
			require.Equal(t, c.unchecked || c.errs, total.Unchecked > 0)
		})
	}
}

func TestOperationThatNeverSucceeds(t *testing.T) {
	t.Parallel()
	s := lockSystem(func(c lockClient) (any, error) { return c.Replica.ApplyIn(c, 1<<40, []byte("take")) })
	require.ErrorContains(t, firstFailure(t, s).Violation, `no node responds to a request of the kind "try"`)
}

func TestExplorerChecksOperations(t *testing.T) {
	t.Parallel()
	a, b := Request{At: "a", Text: "try"}, Request{At: "b", Text: "try"}
	racing := lockSystem(lookAndTake("take"))
	racing.Nodes = 2
	found, err := racing.Explore(t.Context(), Bounds{Clients: [][]Request{{a}, {a}}})
	require.NoError(t, err)
	require.ErrorContains(t, found.Violation, errBusy.Error())
	found, err = lockSystem(lookDirectlyAndTake).Explore(t.Context(), Bounds{Clients: [][]Request{{a, b}}})
	require.NoError(t, err)
	require.ErrorContains(t, found.Violation, "inside Replica.Read")

	clock := 0
	s := lockSystem(func(c lockClient) (any, error) {
		clock++
		_, err := c.Replica.Apply(c, []byte("take"))
		return clock, err
	})
	s.Nodes = 1
	found, err = s.Explore(t.Context(), Bounds{Clients: [][]Request{{a}}})
	require.NoError(t, errors.Join(err, found.Violation))
	require.Equal(t, 1, found.Unchecked)
}

// closing counts the machines that are open.
type closing struct {
	lock
	open   *int
	closed bool
}

func (c *closing) Apply(index uint64, command []byte) []byte {
	if c.closed || c.holders == 3 && string(command) == "panic" {
		panic("closed, or asked to")
	}
	return c.lock.Apply(index, command)
}

func (c *closing) Close() error {
	if c.closed {
		panic("closed twice")
	}
	c.closed = true
	*c.open--
	return nil
}

func TestMachinesAreClosed(t *testing.T) {
	t.Parallel()
	open := 0
	system := func(command string) *System {
		s := Machine(func() *closing { open++; return &closing{open: &open} }, Operations[*closing]{
			"add": func(c Client[*closing]) (any, error) { return c.Replica.Apply(c, []byte(command)) }})
		s.Invariant = func([]Node) error { return nil }
		return s.withBubble(t)
	}
	statsOf(t, system("take"), 5)
	require.Zero(t, open)
	require.Equal(t, "panic", firstFailure(t, system("panic")).Violation.Property)
	require.Zero(t, open)
	one := system("take")
	one.Nodes = 1
	Explore(t, one, Bounds{Clients: [][]Request{{{At: "a", Text: "add"}}}, Crashes: 1})
	require.Zero(t, open)
}

func TestFewServers(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2} {
		s := lockSystem(applying("take"))
		s.Nodes = nodes
		require.Positive(t, statsOf(t, s, tier.Size[uint64](40, 2000)).Faults["join"])
	}
}

func TestAnEmptyServerCannotFormASecondCluster(t *testing.T) {
	t.Parallel()
	s, err := lockSystem(applying("take")).withDefaults()
	require.NoError(t, err)
	w := s.newWorld(1, plan{})
	w.hosts[0].replaceDisk()
	require.Equal(t, namesOf(3), w.hosts[0].env.Peers, "b and c tell it of the cluster")
	for i, h := range w.hosts {
		h.wanted = i >= 3
	}
	w.hosts[0].replaceDisk()
	require.Equal(t, namesOf(5)[3:], w.hosts[0].env.Peers)
}

// A server may stop between its grant of a read and the read. That error reaches the operation without any call.
func TestAReadOfAServerThatHasJustStoppedIsNotBlamed(t *testing.T) {
	t.Parallel()
	s := storeSystem("")
	s.Nodes, s.Requests, s.Without = 1, 1, allFaults
	m, stopped := s.subject.(*ownMachine), false
	run := m.run
	m.run = func(ctx context.Context, r request, server protocol.Caller, machine any) (any, error) {
		if _, isLive := server.(*recorder); isLive && !stopped {
			stopped = true
			return nil, replica.ErrStopped
		}
		return run(ctx, r, server, machine)
	}
	statsOf(t, s, 1)
	require.True(t, stopped)
}
