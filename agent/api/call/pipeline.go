// Package call is one client's way from an agent's API to the servers, whatever its transport. An agent has one
// Pipeline, and each request is a Call. stages.go lists the stages of a call in order, and where it can wait.
package call

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/internal/loglimit"
)

// Servers sends requests to the servers.
type Servers interface {
	// Do sends a command, a read or a procedure to the node that serves it. A blocking query blocks inside. The
	// response is shared and must not be changed.
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// Agent is a running agent, as far as one token allows.
type Agent interface {
	Servers
	// Token is the catalog.Fingerprint of the client's token, or of the agent's default token.
	Token() string
	// PermissionsKey is equal for clients that may see the same, so that they can share results.
	PermissionsKey(ctx context.Context) (string, error)
}

// Attributed is an Agent that tells the servers which client it asks for.
type Attributed interface {
	From(client wire.Origin)
}

// Config has the settings and the parts of a Pipeline.
type Config struct {
	Datacenter, NodeName string // of this agent
	// Agent returns the agent for the secret of a token; empty: the client has none.
	Agent func(secret string) Agent
	// DefaultWait is the timeout of a blocking query that names none, and MaxWait the longest one.
	DefaultWait, MaxWait time.Duration

	Limits       *admission.Limits // nil: the defaults
	Tally        Tally             // nil: this agent is no server
	Cache        *Cache            // nil: the pipeline makes one
	DisableCache bool
	Confirmed    Confirmer
}

// Pipeline is what all calls of an agent share.
type Pipeline struct {
	cfg     Config
	ctx     context.Context
	log     hclog.Logger
	limited *loglimit.Log // for lines that any client can cause
	alarms  ageAlarms
}

// New returns a pipeline whose background work ends with ctx.
func New(ctx context.Context, cfg Config, log hclog.Logger) *Pipeline {
	if cfg.Limits == nil {
		cfg.Limits = admission.New(admission.Config{})
	}
	if cfg.Cache == nil {
		cfg.Cache = NewCache(ctx, float64(rate.Inf), 1)
		cfg.Cache.Confirmed = cfg.Confirmed
	}
	return &Pipeline{cfg: cfg, ctx: ctx, log: log, limited: loglimit.New(log)}
}

// Limits are the agent's budgets. Transports also charge their own buffers to them.
func (p *Pipeline) Limits() *admission.Limits { return p.cfg.Limits }

// detached asks the servers from a goroutine that a handler has started, where nothing else would recover.
type detached struct {
	Servers
	log *loglimit.Log
}

func (d detached) Do(ctx context.Context, req *wire.Request) (resp *wire.Response) {
	defer func() {
		if why := recover(); why != nil {
			d.log.Panicked("http: panic in a read for a handler: please report this bug", why)
			resp = wire.Panicked()
		}
	}()
	return d.Servers.Do(ctx, req)
}
