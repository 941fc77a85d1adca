package endpoint

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/call"
	"concord/agent/internal/telemetry"
	"concord/agent/node/local"
	"concord/catalog"
)

// self has the facts about this agent as a program.
type self interface {
	// Self is the body of /v1/agent/self.
	Self(ctx context.Context) (map[string]any, error)
	// DNSDenial says why the token for DNS can find no service; empty: it can, or the agent serves no DNS.
	DNSDenial(ctx context.Context) (string, error)
	// Version is the body of /v1/agent/version.
	Version() map[string]any
	// Votes tells whether this agent is a voter, and catches up with an index of the catalog soon.
	Votes(ctx context.Context, applied uint64) (bool, error)
	// Ready returns nil if this agent is ready, and else the reason. It asks no server. With voter, it must be a
	// server.
	Ready(ctx context.Context, voter bool) error
	// Metrics reports what the agent counts and times.
	Metrics(ctx context.Context) (*telemetry.Reporter, error)
	// Log is the agent's log, to follow it.
	Log(ctx context.Context) (hclog.Logger, error)
	// Profiler has the pages below /debug/pprof/; nil: they are switched off.
	Profiler(ctx context.Context) (http.Handler, error)
	// SeesAll returns nil if the client may see all nodes and services.
	SeesAll(ctx context.Context) error
	// Host is the body of /v1/agent/host.
	Host(ctx context.Context) (any, error)
	// Reload reads the configuration again, and returns the changed keys that need a restart, and warnings.
	Reload(ctx context.Context) (restart, warnings []string, err error)
	// Handshakes opens a connection to each server, and returns those that fail because of TLS.
	Handshakes(ctx context.Context) ([]Handshake, error)
	// SetToken gives the agent another ACL token of its own. It calls secret once the client may do that.
	SetToken(ctx context.Context, name string, secret func() (string, error)) error
}

// readSelf checks the token for DNS only on request, because a client agent may have to wait for a server.
func readSelf(q *request) (any, error) {
	self, err := q.agent().Self(q.ctx())
	stats, _ := self["Stats"].(map[string]map[string]string)
	if err == nil && stats["agent"] != nil && q.has("dns-token") {
		stats["agent"]["dns_token"], err = q.agent().DNSDenial(q.ctx())
	}
	return self, err
}

func readHost(q *request) (any, error)    { return q.agent().Host(q.ctx()) }
func readVersion(q *request) (any, error) { return q.agent().Version(), nil }

// Unready is why an agent is not ready. Blocker is the name of doctor's finding, if the agent knows it. Anybody may
// learn that name, because such an agent may be unable to check a token.
type Unready struct {
	Reason  error
	Blocker string
}

func (u *Unready) Error() string { return u.Reason.Error() }

// BlockerHeader has Unready.Blocker.
const BlockerHeader = "X-Concord-Blocker"

// The blockers that package node does not know, because connections are not its concern.
const (
	KeyRefused         = "key-refused"
	KeyringDiffers     = "keyring-differs"
	CertificateRefused = "certificate-refused"
	CredentialsRefused = "credentials-refused"
)

// readReadiness is the readiness probe. It reads nothing at the servers, so neither a token nor a rate limit fails it.
func readReadiness(q *request) (any, error) {
	voter, err := q.flag("voter")
	if err != nil {
		return nil, err
	}
	if reason := q.agent().Ready(q.ctx(), voter); reason != nil {
		if u := new(Unready); errors.As(reason, &u) && u.Blocker != "" {
			q.addHeader(BlockerHeader, u.Blocker)
		}
		return nil, call.NewError(http.StatusServiceUnavailable, "This agent is not ready: "+reason.Error())
	}
	return true, nil
}

// reloadAgent tells in a header what needs a restart, because Consul's response has no body.
func reloadAgent(q *request) (any, error) {
	restart, warnings, err := q.agent().Reload(q.ctx())
	for _, warning := range warnings {
		q.addHeader(WarningHeader, warning)
	}
	if len(restart) > 0 {
		q.addHeader("X-Concord-Needs-Restart", strings.Join(restart, ", "))
	}
	return nil, err
}

func setAgentToken(q *request) (any, error) {
	return nil, q.agent().SetToken(q.ctx(), q.Arg, func() (string, error) {
		var body AgentToken
		err := q.decode(&body)
		return body.Token, err
	})
}

// AgentToken is the body of a request for another token of the agent.
type AgentToken struct{ Token string }

// localServices has this agent's services and checks.
type localServices interface {
	// Services and Checks are those that the client may see. The result is true if it knows that there are others.
	Services(ctx context.Context) ([]local.Service, bool, error)
	Checks(ctx context.Context) ([]local.Check, bool, error)
	// Service returns the service with an ID, nil if there is none.
	Service(ctx context.Context, id string) (*local.Service, error)
	// Instances are the services of a name.
	Instances(ctx context.Context, name string) ([]local.Service, error)
	// ChecksOf are the checks that say how a service is: its own, and those of the node.
	ChecksOf(ctx context.Context, s *local.Service) ([]local.Check, error)
	// ServicesChanged is closed when a local service changes.
	ServicesChanged() <-chan struct{}
	// Change changes the local agent: its services and checks.
	Change(ctx context.Context, f AgentChange) error
}

// AgentChange is a change of the local agent, made on its loop.
type AgentChange func(a AgentState) error

// AgentState is the local agent during a change.
type AgentState interface {
	AddService(def local.ServiceDefinition) error
	AddServiceReplacingChecks(def local.ServiceDefinition) error
	RemoveService(id string) error
	AddCheck(def local.CheckDefinition) error
	RemoveCheck(id string) error
	SetTTL(id, status, output string) error
	Maintenance(serviceID string, enable bool, reason string) error
}

func (q *request) change(f AgentChange) (any, error) {
	return nil, q.agent().Change(q.ctx(), f)
}

func listAgentChecks(q *request) (any, error) {
	all, partial, err := q.agent().Checks(q.ctx())
	if err != nil {
		return nil, err
	}
	q.call.Meta.NoteFiltered(partial)
	byID := map[string]*catalog.HealthCheck{}
	for i := range all {
		byID[all[i].Check.CheckID] = &all[i].Check
	}
	shown, err := q.filtered(byID)
	if wrong := new(userError); errors.As(err, &wrong) { // Consul says less here
		err = &userError{strings.TrimPrefix(wrong.text, badFilter)}
	}
	return shown, err
}

func passCheck(q *request) (any, error) { return q.setCheck(catalog.HealthPassing) }
func warnCheck(q *request) (any, error) { return q.setCheck(catalog.HealthWarning) }
func failCheck(q *request) (any, error) { return q.setCheck(catalog.HealthCritical) }

func (q *request) setCheck(status string) (any, error) {
	return q.updateTTL(status, q.Params.Get("note"))
}

func (q *request) updateTTL(status, note string) (any, error) {
	_, err := q.change(func(a AgentState) error { return a.SetTTL(q.Arg, status, note) })
	if kind := new(local.KindError); errors.As(err, &kind) {
		return nil, &userError{kind.Error()}
	}
	return nil, err
}

func updateCheck(q *request) (any, error) {
	var body struct{ Status, Output string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	switch body.Status {
	case catalog.HealthPassing, catalog.HealthWarning, catalog.HealthCritical:
		return q.updateTTL(body.Status, body.Output)
	}
	return nil, BadRequest("Invalid check status: '%s'", body.Status)
}

func deregisterCheck(q *request) (any, error) {
	return q.change(func(a AgentState) error { return a.RemoveCheck(q.Arg) })
}

func maintainNode(q *request) (any, error) { return q.maintenance("") }

func maintainService(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing service ID")
	}
	return q.maintenance(q.Arg)
}

func (q *request) maintenance(service string) (any, error) {
	if !q.has("enable") {
		return nil, BadRequest("Missing value for enable")
	}
	enable, err := strconv.ParseBool(q.Params.Get("enable"))
	if err != nil {
		return nil, BadRequest("Invalid value for enable: %q", q.Params.Get("enable"))
	}
	return q.change(func(a AgentState) error { return a.Maintenance(service, enable, q.Params.Get("reason")) })
}
