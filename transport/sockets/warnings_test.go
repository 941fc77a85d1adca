package sockets

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDefaultLoggerIsSpared(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	refusal, hangUp := errors.New("refused"), fmt.Errorf("handshake: %w", io.EOF)
	for name, c := range map[string]struct {
		err          error
		key          string
		peers        int
		every, lasts time.Duration
		lines        int
	}{
		"a peer refuses for a day":       {refusal, "to", 1, 10 * time.Second, day, 11},
		"three peers refuse":             {refusal, "to", 3, time.Second, 30 * time.Second, 3},
		"ever new peers refuse":          {refusal, "to", 1000, time.Second, 1000 * time.Second, maxProblems + 5},
		"a refusal returns after hours":  {refusal, "to", 1, 2 * time.Hour, day, 12},
		"strangers are refused":          {refusal, "from", 1000, 10 * time.Second, day, 11},
		"a peer stops":                   {hangUp, "to", 1, time.Second, 3 * time.Second, 0},
		"a peer restarts again and anew": {hangUp, "to", 1, 2 * time.Minute, time.Hour, 0},
		"a peer hangs up for a day":      {hangUp, "to", 1, 10 * time.Second, day, 11},
		"the port is checked":            {hangUp, "from", 1000, 10 * time.Second, time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out strings.Builder
				w := newWarnings(Config{})
				w.Logger = slog.New(slog.NewTextHandler(&out, nil))
				for i := range int(c.lasts / c.every) {
					w.Warn("cannot connect", c.key, fmt.Sprint("10.0.0.1:", i%c.peers), "error", c.err)
					time.Sleep(c.every)
				}
				require.Equal(t, c.lines, strings.Count(out.String(), "\n"))
				require.LessOrEqual(t, len(w.repeats.known), maxProblems+1)
			})
		})
	}
}
