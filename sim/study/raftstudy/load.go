package raftstudy

import (
	"errors"
	"fmt"
	"time"
)

// The ways to read (thesis section 6.4).
const (
	byLog   = "log"
	byLease = "lease"
)

const toNewest = "newest-leader"

type loadSettings struct {
	Writes     float64 `about:"writes a second; with clients, their share of the requests"`
	WriteBytes int     `about:"size of a write"`
	Reads      float64 `about:"linearizable reads a second; with clients, their share of the requests"`
	ReadMode   string  `options:"lease,read-index,log" about:"how to read; without a lease, lease is read-index"`
	ReadAt     string  `options:"leader,follower" about:"which server gets the reads"`
	Keys       int     `about:"each request draws one of so many keys; a read is stale if it misses a write of its key"`
	Route      string  `options:"newest-leader,any-leader" about:"any-leader: requests also go to a deposed leader"`

	Clients       int           `about:"clients that await each response; none: requests come at their rates"`
	ThinkTime     time.Duration `about:"mean time from a response until the server has that client's next request"`
	ClientTimeout time.Duration `about:"how long a client awaits a response"`
}

func (l *loadSettings) validate() error {
	switch {
	case l.ReadMode == byLog && l.ReadAt == "follower":
		return errors.New("only the leader appends to the log: use read-at=leader, or another read-mode")
	case l.Keys < 1 || l.Keys > maxKeys:
		return fmt.Errorf("keys must be 1 to %d", maxKeys)
	case l.Clients > maxClients:
		return fmt.Errorf("clients must be at most %d", maxClients)
	case l.ThinkTime < time.Microsecond || l.ClientTimeout < l.ThinkTime:
		return errors.New("think-time must be at least 1us, because servers take no time to compute, and at most client-timeout")
	}
	return nil
}

func (s *setup) hasLoad() bool { return s.Load.Writes+s.Load.Reads > 0 }

// rates returns the requests a second. For clients that await responses it is an estimate, from the time of a write.
func (s *setup) rates() (writes, reads float64) {
	l := &s.Load
	if l.Clients == 0 || !s.hasLoad() {
		return l.Writes, l.Reads
	}
	share, write := l.Writes/(l.Writes+l.Reads), s.Disk.Max+2*s.Latency.Longest()
	all := float64(l.Clients) / (l.ThinkTime.Seconds() + float64(share*write.Seconds()))
	return all * share, all * (1 - share)
}

// zeros is the data of all writes.
var zeros [maxWriteBytes]byte

func (s *setup) payload() []byte { return zeros[:s.Load.WriteBytes:s.Load.WriteBytes] }
