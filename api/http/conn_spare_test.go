package httpapi

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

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

// join returns when the server waits for a new client, and has only as many connections as places.
func (crowd *slowCrowd) join(t *testing.T, text string) {
	added := client(t, crowd.addr, text)
	crowd.clients = append(crowd.clients, added)
	require.Eventually(t, func() (waits bool) {
		crowd.conns.mu.Lock()
		defer crowd.conns.mu.Unlock()
		for c := range crowd.conns.active {
			if c.RemoteAddr().String() == added.LocalAddr().String() {
				waits = text != stalled || c.begun.Load() != 0 && c.lateFor() > 0 && c.lateSince.Load() > c.begun.Load()
			}
		}
		return waits && len(crowd.conns.active) <= slowPlaces
	}, 10*time.Second, time.Millisecond)
}

// beLate makes all clients late by a time, and the older ones by a little more.
func (crowd *slowCrowd) beLate(by time.Duration) {
	crowd.conns.mu.Lock()
	for c := range crowd.conns.active {
		for i, own := range crowd.clients {
			if c.RemoteAddr().String() == own.LocalAddr().String() {
				c.lateSince.Store(int64(clock() - by + time.Duration(i)*time.Millisecond))
			}
		}
	}
	crowd.conns.mu.Unlock()
	crowd.conns.spareOldest()
}

func TestSlowRequestsBeyondALimitOfConnectionsLetTheOlderHalfFinish(t *testing.T) {
	t.Parallel()
	for name, cfg := range limitsOfFourPlaces {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			crowd := newSlowCrowd(t, cfg, stalled)
			for range 3 * slowPlaces {
				crowd.beLate(2 * grace)
				crowd.join(t, stalled)
			}
			crowd.beLate(2 * grace)
			require.Equal(t, http.StatusOK, status1(t, client(t, crowd.addr, whole)), "a bystander at the same address")
			for _, c := range crowd.clients[:slowPlaces/2] {
				_, err := io.WriteString(c, strings.Repeat("x", 99))
				require.NoError(t, err)
				require.Equal(t, http.StatusOK, status1(t, c))
			}
		})
	}
}

func TestTheOldestRequestMakesWayIfItStandsStill(t *testing.T) {
	t.Parallel()
	for name, cfg := range limitsOfFourPlaces {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			crowd := newSlowCrowd(t, cfg, stalled)
			crowd.beLate(2 * grace)
			crowd.age(t, slowPlaces, 5*time.Second)
			crowd.requireOldestMakesWay(t)
		})
	}
}

func TestAnIncompleteHeaderIsNotSpared(t *testing.T) {
	t.Parallel()
	crowd := newSlowCrowd(t, Config{MaxConnsPerClient: slowPlaces}, "")
	crowd.beLate(2 * grace)
	crowd.requireOldestMakesWay(t)
}

func (crowd *slowCrowd) requireOldestMakesWay(t *testing.T) {
	bystander := client(t, crowd.addr, whole)
	require.Equal(t, http.StatusOK, status1(t, bystander))
	_, _ = io.WriteString(crowd.clients[0], strings.Repeat("x", 99))
	require.NoError(t, crowd.clients[0].SetReadDeadline(time.Now().Add(clientTimeout/3)))
	response, err := io.ReadAll(crowd.clients[0])
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Empty(t, response)
}
