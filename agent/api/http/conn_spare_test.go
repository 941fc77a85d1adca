package httpapi

import (
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const slowPlaces = 4

var limitsOfFourPlaces = map[string]Config{
	"the default of an address":    {MaxConnsPerClient: slowPlaces, ExemptWaiting: true},
	"a configured one":             {MaxConnsPerClient: slowPlaces},
	"the limit of all connections": {MaxConns: slowPlaces},
}

// slowCrowd fills all places of a server with clients that have yet to send the rest of their requests.
type slowCrowd struct {
	*Server
	addr    string
	clients []net.Conn // the oldest first
}

func newSlowCrowd(t *testing.T, cfg Config, text string) *slowCrowd {
	crowd := &slowCrowd{}
	crowd.Server, crowd.addr = listen(t, cfg, &slowServers{fake: &fake{}}, nil)
	for range slowPlaces {
		crowd.join(t, text)
	}
	return crowd
}

// await waits until the server's end of a client's connection meets a condition.
func (crowd *slowCrowd) await(t *testing.T, client net.Conn, holds func(*conn) bool) {
	require.Eventually(t, func() bool {
		crowd.conns.mu.Lock()
		defer crowd.conns.mu.Unlock()
		c := crowd.endOf(client)
		return c != nil && holds(c)
	}, 10*time.Second, time.Millisecond)
}

func (crowd *slowCrowd) endOf(client net.Conn) *conn {
	for c := range crowd.conns.active {
		if c.RemoteAddr().String() == client.LocalAddr().String() {
			return c
		}
	}
	return nil
}

// join returns when the server waits for a new client, and has only as many connections as places.
func (crowd *slowCrowd) join(t *testing.T, text string) {
	added := client(t, crowd.addr, text)
	crowd.clients = append(crowd.clients, added)
	crowd.await(t, added, func(c *conn) bool {
		begun := c.marks.begun.Load()
		return len(crowd.conns.active) <= slowPlaces && (text == "" || begun != 0 && c.lateSince.Load() >= begun)
	})
}

// beLate makes all clients late by a time, and each older one by half a second more.
func (crowd *slowCrowd) beLate(by time.Duration) {
	crowd.conns.mu.Lock()
	since := clock() - by
	for _, client := range slices.Backward(crowd.clients) {
		if c := crowd.endOf(client); c != nil {
			c.lateSince.Store(int64(since))
			since -= time.Second / 2
		}
	}
	crowd.conns.mu.Unlock()
	crowd.conns.spareOldest()
}

// advance lets each client send one more byte, after the server has waited for it.
func (crowd *slowCrowd) advance(t *testing.T) {
	crowd.beLate(grace)
	for _, client := range crowd.clients {
		_, err := io.WriteString(client, "x")
		require.NoError(t, err)
		crowd.await(t, client, func(c *conn) bool { return c.marks.advanced.Load() != 0 })
	}
}

func TestSlowRequestsBeyondALimitOfConnectionsLetTheOlderHalfFinish(t *testing.T) {
	t.Parallel()
	for name, cfg := range limitsOfFourPlaces {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			crowd := newSlowCrowd(t, cfg, stalled)
			crowd.advance(t)
			for range 3 * slowPlaces {
				crowd.beLate(grace)
				crowd.join(t, stalled)
			}
			crowd.beLate(grace)
			require.Equal(t, http.StatusOK, status1(t, client(t, crowd.addr, whole)), "a bystander at the same address")
			for _, c := range crowd.clients[:slowPlaces/2] {
				_, err := io.WriteString(c, strings.Repeat("x", 98))
				require.NoError(t, err)
				require.Equal(t, http.StatusOK, status1(t, c))
			}
		})
	}
}

func TestASparedRequestMakesWayOnceItStandsStill(t *testing.T) {
	t.Parallel()
	for name, cfg := range limitsOfFourPlaces {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			crowd := newSlowCrowd(t, cfg, stalled)
			crowd.advance(t)
			crowd.beLate(grace)
			crowd.age(t, slowPlaces, 5*time.Second)
			crowd.requireOldestMakesWay(t)
		})
	}
}

func TestAnIncompleteHeaderIsNotSpared(t *testing.T) {
	t.Parallel()
	crowd := newSlowCrowd(t, Config{MaxConnsPerClient: slowPlaces}, "")
	crowd.beLate(grace)
	crowd.requireOldestMakesWay(t)
}

func (crowd *slowCrowd) requireOldestMakesWay(t *testing.T) {
	require.Equal(t, http.StatusOK, status1(t, client(t, crowd.addr, whole)))
	require.NoError(t, crowd.clients[0].SetReadDeadline(time.Now().Add(clientTimeout/3)))
	response, err := io.ReadAll(crowd.clients[0])
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Empty(t, response)
}

// lateConns returns connections with late requests, the oldest first, which hosts have opened in turn.
func lateConns(count, hosts int, advanced bool) (*conns, []*conn) {
	cs, all := &conns{active: map[*conn]struct{}{}}, make([]*conn, count)
	for i := range all {
		c := &conn{host: strconv.Itoa(i % hosts)}
		c.marks.begun.Store(int64(i + 1))
		if c.lateSince.Store(int64(clock() - grace)); advanced {
			c.noteTransfer()
		}
		cs.active[c], all[i] = struct{}{}, c
	}
	return cs, all
}

func assertOldestAreSpared(t *testing.T, cs *conns, all []*conn, count int) {
	t.Helper()
	cs.spareOldest()
	for i, c := range all {
		assert.Equal(t, i < count, c.spared(), "request %d", i)
	}
}

func TestHalfOfTheRequestsThatAdvanceAreSparedAndFewOfTheOthers(t *testing.T) {
	t.Parallel()
	for _, hosts := range []int{1, 4, 64} {
		cs, all := lateConns(64, hosts, true)
		assertOldestAreSpared(t, cs, all, 32)
		cs, all = lateConns(64, hosts, false)
		assertOldestAreSpared(t, cs, all, 4)
	}
	cs, all := lateConns(1, 1, true)
	assertOldestAreSpared(t, cs, all, 0)
}

func TestAnAddressHasOnlyHalfOfItsRequestsSparedBesideManyOtherConnections(t *testing.T) {
	t.Parallel()
	cs, all := lateConns(32, 1, false)
	for range 100 {
		cs.active[&conn{}] = struct{}{}
	}
	for round := 1; round <= 12; round++ {
		count := min(2*round, 16)
		assertOldestAreSpared(t, cs, all, count)
		for _, c := range all[:count] {
			c.noteTransfer()
		}
	}
}

func TestRequestsStaySparedWhileTheyHaveAtMostHalfOfAllConnections(t *testing.T) {
	t.Parallel()
	cs, all := lateConns(8, 1, true)
	assertOldestAreSpared(t, cs, all, 4)
	for _, c := range all[4:] {
		c.lateSince.Store(0)
	}
	assertOldestAreSpared(t, cs, all, 4)
	for _, c := range all[4:] {
		delete(cs.active, c)
	}
	assertOldestAreSpared(t, cs, all, 2)
}
