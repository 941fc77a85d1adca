package command

import (
	"fmt"
	"sync/atomic"
	"time"
)

// sayAgain is how often a person hears that long work goes on.
const sayAgain = 5 * time.Second

// progress tells a person at a terminal how long something takes already, and how much of it has come.
type progress struct {
	bytes atomic.Int64
	stop  chan struct{}
}

func (c *call) progress(what string) *progress {
	p := &progress{stop: make(chan struct{})}
	begun := time.Now()
	go func() {
		again := time.NewTicker(sayAgain)
		defer again.Stop()
		for {
			select {
			case <-p.stop:
				return
			case <-again.C:
				text := fmt.Sprintf("%s: %d seconds so far", what, int(time.Since(begun).Seconds()))
				if n := p.bytes.Load(); n > 0 {
					text += fmt.Sprintf(", %d MiB", n>>20)
				}
				c.hint(text)
			}
		}
	}()
	return p
}

func (p *progress) end() { close(p.stop) }

// Write counts what passes.
func (p *progress) Write(b []byte) (int, error) {
	p.bytes.Add(int64(len(b)))
	return len(b), nil
}
