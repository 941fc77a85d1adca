package admission

import (
	"context"
	"io"
	"sync"
	"time"

	"concord/agent/budget/blocking"
)

// upload reads the rest of a large body, and measures the client's lag. A body of unknown length begins with the memory
// for its limit, so a fast one never waits halfway. One that begins to lag is charged only for its buffer.
type upload struct {
	ctx      context.Context
	of       *blocking.Budget
	body     *body
	source   io.Reader
	pace     Pace
	received int
	limit    int

	mu              sync.Mutex
	buffer, charged int
	counted         int         // its part of Limits.reserved
	reserve         *time.Timer // nil: the buffer has always had the full size, or the upload has ended
}

// Read takes p for the free end of the body's buffer.
func (u *upload) Read(p []byte) (int, error) {
	defer u.body.endWait()
	if err := u.charge(min(u.received+len(p), u.limit)); err != nil {
		return 0, err
	}
	if err := u.body.beginRead(u.pace, nil); err != nil {
		return 0, err
	}
	begun := time.Now()
	// A read of chunks may not return until it is full, and its progress would be unseen for too long.
	n, err := u.source.Read(p[:min(len(p), minRate)])
	u.received, u.pace = u.received+n, u.pace.Add(time.Since(begun), n)
	return n, err
}

// charge waits until the budget covers the buffer. The body may be evicted meanwhile, or such bodies could wait for
// each other forever.
func (u *upload) charge(buffer int) error {
	u.mu.Lock()
	defer u.unlock()
	if u.buffer = buffer; buffer < u.limit && u.reserve == nil {
		u.reserve = time.AfterFunc(reservePoll, u.giveUpReserve)
	}
	if buffer <= u.charged {
		return nil
	}
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	if err := u.body.beginRead(u.pace, cancel); err != nil {
		return err
	}
	err := u.of.Acquire(ctx, &u.body.Claim, buffer-u.charged)
	u.charged = u.of.Held(&u.body.Claim)
	return err
}

func (u *upload) giveUpReserve() {
	u.mu.Lock()
	defer u.unlock()
	switch {
	case u.reserve == nil:
	case u.body.overdue() > -maxUploadLag/2: // halfway to an eviction
		u.charged = u.buffer
		u.of.Resize(&u.body.Claim, u.buffer)
	default:
		u.reserve.Reset(reservePoll)
	}
}

func (u *upload) end() {
	u.mu.Lock()
	defer u.unlock()
	if u.buffer = u.charged; u.reserve != nil {
		u.reserve.Stop()
		u.reserve = nil
	}
}

func (u *upload) unlock() {
	unused := max(0, u.charged-u.buffer)
	u.body.limits.reserved.Add(int64(unused - u.counted))
	u.counted = unused
	u.mu.Unlock()
}
