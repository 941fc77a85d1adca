package pebblestore

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

const (
	// The pause after a task that has met damage doubles between these bounds. Pebble would retry at once, for ever.
	retryPause    = time.Second
	maxRetryPause = time.Minute
	// fullPause follows a compaction that has found the disk full.
	fullPause = 2 * time.Second
	// stallSublevels is the depth of level 0 at which commits wait for a compaction.
	stallSublevels = 32
	// stallRetries is how often compactions are retried for such a commit before the store gives up.
	stallRetries = 5
)

// compactions is a pebble.CompactionScheduler. Like Pebble's own, it runs one compaction at a time. It also pauses
// after one that has met damage or a full disk. An event listener cannot do that: it holds a lock that readers need.
type compactions struct {
	s       *pebbleStore
	db      pebble.DBForCompaction
	retry   chan struct{} // ends a pause
	closing chan struct{}
	grant   sync.Mutex // held while Pebble is offered the turn, so that it is not closed meanwhile

	mu      sync.Mutex
	taken   bool          // a compaction or its pause has the turn
	wanted  bool          // Pebble has asked for the turn in vain
	pause   time.Duration // after the latest compaction; 0: it succeeded
	failure error         // of the latest one that failed

	stallEnded chan struct{} // Pebble's lock guards it
}

func newCompactions(s *pebbleStore) *compactions {
	return &compactions{s: s, retry: make(chan struct{}), closing: make(chan struct{})}
}

func (c *compactions) Register(_ int, db pebble.DBForCompaction) { c.db = db }

func (c *compactions) Unregister() {
	c.grant.Lock()
	defer c.grant.Unlock()
	close(c.closing)
}

func (c *compactions) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted, c.taken = c.taken, true
	return !c.wanted, c
}

// The turn depends on no measurement.
func (*compactions) UpdateGetAllowedWithoutPermission()                {}
func (*compactions) Started()                                          {}
func (*compactions) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*compactions) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// ended takes the outcome of a compaction, before Done.
func (c *compactions) ended(i pebble.CompactionInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i.Err == nil {
		c.pause = 0
	} else if store.IsFull(i.Err) {
		c.pause, c.failure = fullPause, i.Err
	} else if !errors.Is(i.Err, pebble.ErrCancelledCompaction) {
		c.pause, c.failure = min(max(2*c.pause, retryPause), maxRetryPause), i.Err
	}
}

// Done passes the turn on. Pebble calls it without its lock.
func (c *compactions) Done() {
	c.mu.Lock()
	pause := c.pause
	c.mu.Unlock()
	if pause > 0 {
		c.sleep(pause, c.retry)
	}
	c.grant.Lock()
	defer c.grant.Unlock()
	for again := true; again && !isClosed(c.closing) && !isClosed(c.s.broken) && !c.db.Schedule(c); {
		c.mu.Lock()
		again, c.taken, c.wanted = c.wanted, c.wanted, false
		c.mu.Unlock()
	}
}

// sleep returns true after some time, or false as soon as it is woken or Pebble closes.
func (c *compactions) sleep(d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
		return true
	case <-wake:
	case <-c.closing:
	}
	return false
}

// backgroundError takes the errors that no caller gets: those of compactions, and of reading the tables' statistics.
func (c *compactions) backgroundError(err error) {
	if !store.IsFull(err) && !errors.Is(c.s.explainRead(err), store.ErrDamaged) {
		c.s.fail(err)
	}
	c.mu.Lock()
	ofCompaction := errors.Is(err, c.failure)
	c.mu.Unlock()
	if !ofCompaction {
		c.sleep(retryPause, nil)
	}
}

func (c *compactions) stallBegan(pebble.WriteStallBeginInfo) {
	c.stallEnded = make(chan struct{})
	go c.watchStall(c.stallEnded)
}

// watchStall ends the store if a commit waits for a compaction that damage prevents. A slow one may take any time.
func (c *compactions) watchStall(ended <-chan struct{}) {
	for retries := 0; !isClosed(c.s.broken) && c.sleep(retryPause, ended); {
		c.mu.Lock()
		failure, running := c.failure, c.taken
		c.mu.Unlock()
		if failure == nil || store.IsFull(failure) || len(c.s.db.DebugCurrentVersion().L0SublevelFiles) < stallSublevels {
			continue
		}
		select {
		case c.retry <- struct{}{}:
		default:
			if running {
				continue
			}
		}
		if retries++; retries > stallRetries {
			c.s.fail(fmt.Errorf("writes wait for a compaction that keeps failing: %w", c.s.explainRead(failure)))
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
