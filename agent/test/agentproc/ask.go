package agentproc

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"syscall"
	"time"

	"concord/internal/sys/sleep"
)

// Ask makes an HTTP request, and returns the status, the header and all of the body of the response.
func Ask(ctx context.Context, c *http.Client, method, url string, h http.Header,
	body io.Reader) (int, http.Header, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return 0, nil, nil, err
	}
	maps.Copy(request.Header, h)
	r, err := c.Do(request)
	if err != nil {
		return 0, nil, nil, err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return r.StatusCode, r.Header, text, err
}

// Await repeats try until it succeeds. It gives up after the timeout, or when one of the processes has ended other
// than by SIGKILL.
func Await(ctx context.Context, timeout time.Duration, try func(context.Context) error, processes ...*Process) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
		for _, p := range processes {
			if p.Cmd != nil && !p.Alive() && p.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
				return fmt.Errorf("%s has ended: %s", p.Name, p.Tail(1000))
			}
		}
	}
}
