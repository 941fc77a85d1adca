package raftstudy

import (
	"errors"
	"fmt"
	"time"

	"concord/internal/portable"
	"concord/prng"
	"concord/sim/study"
)

// The ways to read (thesis section 6.4).
const (
	byLog   = "log"
	byLease = "lease"
)

const toNewest, poisson = "newest-leader", "poisson"

type loadSettings struct {
	Writes     float64 `about:"writes a second; with clients, their share of the requests"`
	WriteBytes int     `about:"size of a write"`
	Reads      float64 `about:"linearizable reads a second; with clients, their share of the requests"`
	ReadMode   string  `options:"lease,read-index,log" about:"how to read; without a lease, lease is read-index"`
	ReadAt     string  `options:"leader,follower" about:"which server gets the reads"`
	Preload    bool    `about:"each key has a value of write-bytes before the load starts, which reads return"`
	Route      string  `options:"newest-leader,any-leader" about:"any-leader: requests also go to a deposed leader"`

	Rate       float64       `about:"requests a second; it and write-share replace writes and reads"`
	WriteShare study.Percent `about:"percentage of the requests that are writes"`
	Arrivals   string        `options:"uniform,poisson" about:"distribution of the pauses between requests, and of think-time"`

	ClientRegions   string        `about:"sites of the clients in a matrix: all, a list such as east+west, or leader: beside their server"`
	ClientRoundTrip time.Duration `about:"between a client and its server, on top of a matrix; none and no site: clients take no bandwidth"`

	Clients       int           `about:"clients that await each response; none: requests come at their rates"`
	ThinkTime     time.Duration `about:"mean time from a response until the server has that client's next request"`
	ClientTimeout time.Duration `about:"how long a client awaits a response"`

	derived, byShare bool // byShare: rate or write-share is given
}

// deriveRates makes writes and reads follow from rate and write-share, if either is given.
func (l *loadSettings) deriveRates(given func(string) bool) {
	if !l.derived { // the engine resolves a copy again, as if all settings were given
		l.derived, l.byShare = true, given("rate") || given("write-share")
	}
	if l.byShare {
		l.Writes, l.Reads = l.Rate*float64(l.WriteShare)/100, l.Rate*(100-float64(l.WriteShare))/100
	}
}

// pause draws a time with a mean, and adds up to backoff.
func (l *loadSettings) pause(rng *prng.Rand, mean, backoff time.Duration) time.Duration {
	if l.Arrivals != poisson {
		return rng.Duration(0, 2*mean+backoff)
	}
	return time.Duration(-portable.Log(uniform(rng))*float64(mean)) + rng.Duration(0, backoff)
}

// uniform draws a number above 0, and up to 1.
func uniform(rng *prng.Rand) float64 {
	const steps = 1 << 53
	return float64(rng.Uint64N(steps)+1) / steps
}

// validate takes the least time that a request needs.
func (l *loadSettings) validate(least time.Duration) error {
	switch {
	case l.ReadMode == byLog && l.ReadAt == "follower":
		return errors.New("only the leader appends to the log: use read-at=leader, or another read-mode")
	case l.Clients > maxClients:
		return fmt.Errorf("clients must be at most %d", maxClients)
	case l.ThinkTime+least < time.Microsecond || l.ClientTimeout < max(l.ThinkTime, time.Microsecond):
		return errors.New("think-time must be at least 1us unless there is a client-round-trip or a request-cost, and at most " +
			"client-timeout")
	case l.ClientRoundTrip > study.MaxDuration:
		return fmt.Errorf("client-round-trip must be at most %v", study.MaxDuration)
	}
	return nil
}

func (s *setup) hasLoad() bool { return s.Load.Writes+s.Load.Reads > 0 }

// rates returns the requests a second. For clients that await responses it is an estimate, from the time of a write
// and from the cost of a request.
func (s *setup) rates() (writes, reads float64) {
	l := &s.Load
	if l.Clients == 0 || !s.hasLoad() {
		return l.Writes, l.Reads
	}
	share, write := l.Writes/(l.Writes+l.Reads), s.Disk.Max+2*s.Latency.Longest()
	all := float64(l.Clients) / ((l.ThinkTime + s.shortestRoundTrip()).Seconds() + float64(share*write.Seconds()))
	all = min(all, float64(s.Servers)/s.RequestCost.Seconds())
	return all * share, all * (1 - share)
}

// sizeIsOpen tells whether only the run can show how many requests a closed loop sends. Its hosts then set the pace, by
// their batches and their own charges too. So the run itself stops at the bounds.
func (s *setup) sizeIsOpen() bool { return s.Load.Clients > 0 && (s.Costs.Any() || s.remoteClients()) }

// zeros is the data of all writes.
var zeros [maxWriteBytes]byte

func (s *setup) payload() []byte { return zeros[:s.Load.WriteBytes:s.Load.WriteBytes] }
