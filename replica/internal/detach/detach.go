// Package detach lets a backup stop waiting for the user's code, which Go cannot interrupt.
package detach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// grace is how long a cancelled Copy waits for a call that is under way. So a writer that is merely slow is not used
// after Copy has returned.
const grace = 500 * time.Millisecond

// Copy passes what produce writes on to w, until ctx ends. From then on the writes of produce fail, also while w blocks.
// w never gets the memory of produce, which may thus be freed. A panic of either continues in the caller while that waits.
func Copy(ctx context.Context, w io.Writer, produce func(io.Writer) error) error {
	out, in := io.Pipe()
	producer := start(func() error {
		defer in.Close()
		return produce(in)
	})
	writer := start(func() error {
		defer out.Close()
		_, err := io.Copy(struct{ io.Writer }{w}, out) // a ReadFrom of w would use it between the writes, too
		return err
	})
	if writer.await(ctx) && producer.await(ctx) {
		return cmp.Or(writer.err, producer.err)
	}
	err := ctx.Err()
	out.CloseWithError(err)
	if !writer.awaitFor(grace) && !(expire(w) && writer.awaitFor(grace)) {
		return fmt.Errorf("%w, and a Write has not returned", err)
	}
	producer.awaitFor(grace)
	return err
}

// expire ends the Write of a connection, a pipe of the system or an HTTP response, and tells whether w is one.
func expire(w io.Writer) bool {
	conn, ok := w.(interface{ SetWriteDeadline(time.Time) error })
	return ok && conn.SetWriteDeadline(time.Now()) == nil
}

// Within calls f, and tells whether it has returned within a limit.
func Within(limit time.Duration, f func()) bool {
	return start(func() error {
		f()
		return nil
	}).awaitFor(limit)
}

// task is a call in a goroutine of its own.
type task struct {
	ended    chan struct{}
	err      error
	panicked any
}

func start(f func() error) *task {
	t := &task{ended: make(chan struct{}), err: errors.New("the call has exited its goroutine")}
	go func() {
		defer close(t.ended)
		defer func() { t.panicked = recover() }()
		t.err = f()
	}()
	return t
}

func (t *task) await(ctx context.Context) (ended bool) {
	select {
	case <-ctx.Done():
		return false
	case <-t.ended:
	}
	if t.panicked != nil {
		panic(t.panicked)
	}
	return true
}

func (t *task) awaitFor(limit time.Duration) (ended bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return t.await(ctx)
}
