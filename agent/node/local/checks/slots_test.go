package checks

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// lostRack is a network in which only "web:80" responds, until it fails.
type lostRack struct {
	network.Network
	failed        atomic.Bool
	open, crowded atomic.Int64
	most          int64
}

func (r *lostRack) Dial(ctx context.Context, _, address string, _ network.Options) (net.Conn, error) {
	defer r.open.Add(-1)
	if r.open.Add(1) > r.most {
		r.crowded.Add(1)
	}
	switch {
	case address != "web:80":
		<-ctx.Done()
		return nil, ctx.Err()
	case r.failed.Load():
		return nil, errors.New("refused")
	}
	c, _ := net.Pipe()
	return c, nil
}

// With 1,000 hanging checks, the failure of another one is seen within its interval and a second. If open files are
// scarce, that holds once each of them has timed out, and the log says what to do.
func TestHangingChecksDelayNoOther(t *testing.T) {
	t.Parallel()
	for files, settling := range map[int]time.Duration{65536: 2 * time.Second, 16384: 2 * time.Second, 4096: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			rack := &lostRack{most: int64(files / 8)}
			m := New(Config{OpenFiles: files, Network: rack, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			defer m.Close()
			var timeouts [1000]atomic.Int64
			for i := range timeouts {
				m.Start(check{ID: fmt.Sprint(i), TCP: "lost:80", Interval: 10 * time.Second},
					func(string, string, string) { timeouts[i].Add(1) })
			}
			var status atomic.Value
			m.Start(check{ID: "web", TCP: "web:80", Interval: time.Second}, func(_, s, _ string) { status.Store(s) })
			time.Sleep(settling)
			for range 30 {
				for _, want := range []string{"critical", "passing"} {
					rack.failed.Store(want == "critical")
					time.Sleep(2 * time.Second)
					require.Equal(t, want, status.Load(), "%d files", files)
				}
			}
			m.Close()
			for i := range timeouts {
				require.Greater(t, timeouts[i].Load(), int64(1), "the hanging checks go on, too")
			}
			require.Zero(t, rack.crowded.Load())
			require.Equal(t, files < 65536, strings.Contains(log.String(), "raise the open file limit"), files)
		})
	}
}
