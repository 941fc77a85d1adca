package call

import (
	"math/rand/v2"
	"time"

	"concord/agent/wire"
)

// Options say where and how the next requests of a call are served. The client sets most of them, and a handler may
// change them between two requests.
type Options struct {
	RemoteDC    string // the other datacenter that serves them; empty: this one
	Consistency wire.Consistency
	// MaxStale lets any server serve a read if it lags by less. DefaultMaxStale does so for reads in the default mode.
	MaxStale, DefaultMaxStale time.Duration

	// A blocking query waits until the index exceeds MinIndex, or the content's hash differs from Hash.
	MinIndex uint64
	Hash     string
	// Wait is its timeout, of which Jitter is the random part.
	Wait, Jitter time.Duration

	// Freshness bounds the age of a response from the agent's cache. That serves a read if the client wants it Cached,
	// and the handler says that it is Cacheable.
	Freshness         Freshness
	Cached, Cacheable bool

	Pinned bool // a server serves stale reads from its own state, even if it is behind
	Paged  bool // the transport can send a list while the rest of it is read
}

// Blocks tells whether the call waits for a change.
func (o *Options) Blocks() bool { return o.MinIndex > 0 || o.Hash != "" }

// StopBlocking asks for the present state, as if the wait had timed out.
func (o *Options) StopBlocking() { o.MinIndex, o.Hash = 0, "" }

// UsesCache tells whether the agent's cache serves the next read. Other agents have caches of their own.
func (c *Call) UsesCache() bool {
	return c.Cacheable && c.Cached && !c.pipeline.cfg.DisableCache && !c.Caller.Relayed
}

// InDatacenter sets the datacenter that serves the request; "": the request's own.
func (c *Call) InDatacenter(dc string) {
	switch dc {
	case "":
	case c.pipeline.cfg.Datacenter:
		c.RemoteDC = ""
	default:
		c.RemoteDC = dc
	}
}

// Datacenter is the one that responds.
func (c *Call) Datacenter() string {
	if c.RemoteDC == "" {
		return c.pipeline.cfg.Datacenter
	}
	return c.RemoteDC
}

// WaitFor sets how long the request waits for a change; 0: the client does not say.
func (c *Call) WaitFor(wait time.Duration) {
	if wait <= 0 {
		wait = c.pipeline.cfg.DefaultWait
	}
	c.Wait = min(wait, c.pipeline.cfg.MaxWait)
	// Many clients may watch the same thing. They must not all come back at once.
	c.Jitter = rand.N(c.Wait/JitterShare + 1)
	c.Wait += c.Jitter
}

// JitterShare is the greatest part of its wait that a request waits longer.
const JitterShare = 16
