package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/durable"
	"concord/internal/text/usertext"
)

// Tokens are the secrets of the ACL tokens that this agent has itself (acl.tokens).
type Tokens struct {
	Default     string // for requests without a token
	Agent       string // for what the agent does itself; empty: Default
	Recovery    string // lets operators manage this agent while no server answers
	Replication string // for what servers copy from the primary datacenter
	Configured  string // for services and checks of the configuration without a token; empty: Default
	DNS         string // for questions over DNS; empty: Default
}

// names are the tokens by the names that Consul has for them, now and before.
func (t *Tokens) names() map[string]*string {
	return map[string]*string{
		"default": &t.Default, "agent": &t.Agent, "agent_recovery": &t.Recovery, "replication": &t.Replication,
		"config_file_service_registration": &t.Configured, "dns": &t.DNS,
		"acl_token": &t.Default, "acl_agent_token": &t.Agent, "acl_replication_token": &t.Replication,
		"agent_master": &t.Recovery, "acl_agent_master_token": &t.Recovery,
	}
}

// kinds are the names that the file has.
var kinds = []string{"default", "agent", "agent_recovery", "replication", "config_file_service_registration", "dns"}

// kindOf returns the present name of a token; empty: there is no such token.
func kindOf(name string) string {
	names := new(Tokens).names()
	for _, kind := range kinds {
		if names[kind] == names[name] {
			return kind
		}
	}
	return ""
}

// tokens are the agent's own while it runs. One that is set over the API counts until the configuration's changes. A
// persisted one counts even then, as it would after a restart.
type tokens struct {
	now atomic.Pointer[Tokens]

	mu         sync.Mutex
	path       string // of the file, which has Consul's format; empty: there is none
	configured Tokens
	changed    map[string]string // by kind, also the empty ones
	covered    Tokens            // what the configuration had when each of those was set
	persisted  map[string]string // what the file has, by kind
}

// openTokens reads the tokens that the agent was given before its last end.
func openTokens(configured Tokens, path string) (*tokens, error) {
	t := &tokens{changed: map[string]string{}}
	if err := t.configure(configured, path); err != nil {
		return nil, err
	}
	return t, nil
}

// openTokens goes on with the tokens of the former agent in this process, if there was one.
func (a *Agent) openTokens() (err error) {
	if a.tokens = a.cfg.inherited.tokens; a.tokens == nil {
		a.tokens, err = openTokens(a.cfg.ACL.Tokens, a.cfg.ACL.TokensFile)
	}
	return err
}

func (t *tokens) merge() {
	sum := t.configured
	names := sum.names()
	for name, secret := range t.changed {
		if to := names[name]; to != nil {
			*to = secret
		}
	}
	t.now.Store(&sum)
}

// set gives the agent another token; an empty one takes it away.
func (t *tokens) set(name, secret string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if kindOf(name) == "" {
		return &local.NotFoundError{Message: fmt.Sprintf("Token %q is unknown", name)}
	}
	name = kindOf(name)
	before, there := t.changed[name]
	t.changed[name] = secret
	if err := t.save(); err != nil {
		if t.changed[name] = before; !there {
			delete(t.changed, name)
		}
		return err
	}
	*t.covered.names()[name] = *t.configured.names()[name]
	t.merge()
	return nil
}

func (t *tokens) save() error {
	if t.path == "" {
		return nil
	}
	given := map[string]string{}
	for name, secret := range t.changed {
		if secret != "" {
			given[name] = secret
		}
	}
	text, err := json.Marshal(given)
	if err != nil {
		return err
	}
	if err = durable.WriteFile(t.path, text); err == nil {
		t.persisted = given
	}
	return err
}

// readTokens returns the persisted tokens by kind. Consul before 1.11 wrote one of them under a former name.
func readTokens(path string) (kept map[string]string, _ error) {
	if path == "" {
		return nil, nil
	}
	text, err := usertext.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &kept)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w: repair it, or remove it and set the agent's tokens again", path, err)
	}
	for name, secret := range kept {
		if kind := kindOf(name); kind != "" && kind != name {
			kept[kind] = cmp.Or(kept[kind], secret)
			delete(kept, name)
		}
	}
	return kept, nil
}

// configure takes over the tokens of the configuration, and those of a file that was not in use so far. Tokens that
// were set in this run are newer than the file's.
func (t *tokens) configure(c Tokens, path string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if path != t.path {
		kept, err := readTokens(path)
		if err != nil {
			return err
		}
		t.persisted = kept
	}
	configured, covered := c.names(), t.covered.names()
	for _, kind := range kinds {
		if _, set := t.changed[kind]; !set {
			*covered[kind] = *configured[kind]
		} else if *covered[kind] != *configured[kind] {
			delete(t.changed, kind)
		}
	}
	for kind, secret := range t.persisted {
		if _, set := t.changed[kind]; !set {
			t.changed[kind] = secret
		}
	}
	t.configured, t.path = c, path
	t.merge()
	return nil
}

// configureAgent replaces the agent token of the configuration. No operator has changed it, so one that was set over
// the API stays, also at the next reload.
func (t *tokens) configureAgent(secret string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.configured.Agent, t.covered.Agent = secret, secret
	t.merge()
}

// own are the tokens for what the agent does itself.
func (t *Tokens) own() local.Tokens {
	or := func(secret string) string { return catalog.Fingerprint(cmp.Or(secret, t.Default)) }
	return local.Tokens{Agent: or(t.Agent), Configured: or(t.Configured), Default: or(""),
		Replication: catalog.Fingerprint(t.Replication)}
}

// asker makes requests with one of the agent's own tokens.
type asker struct {
	*Agent
	token func(*Tokens) string
}

// Do sends a request to a node that can answer it.
func (a asker) Do(ctx context.Context, req *wire.Request) *wire.Response {
	req.Token = a.fingerprint()
	return a.Agent.Do(ctx, req)
}

// Quick answers a read if this server can do that without waiting; nil: it cannot.
func (a asker) Quick(req *wire.Request) *wire.Response {
	if !a.cfg.Node.ACL.Enabled {
		return a.Agent.Quick(req)
	}
	own := *req // others may ask with the same request
	own.Token = a.fingerprint()
	return a.Agent.Quick(&own)
}

// fingerprint is that of the token at the moment.
func (a asker) fingerprint() string {
	t := a.tokens.now.Load()
	return a.fingerprintOf(cmp.Or(a.token(t), t.Default))
}

// fingerprintOf is what requests carry in place of a secret. They also do so without ACLs, because another datacenter
// may have them.
func (a *Agent) fingerprintOf(secret string) string {
	if secret == "" && !a.cfg.Node.ACL.Enabled {
		return ""
	}
	return catalog.Fingerprint(secret)
}

// nodeTokens are those for the node's own requests. Without ACLs here, only the primary datacenter may ask for one.
func (a *Agent) nodeTokens() local.Tokens {
	t := a.tokens.now.Load()
	if !a.cfg.Node.ACL.Enabled {
		return local.Tokens{Replication: a.fingerprintOf(t.Replication)}
	}
	return t.own()
}

// tellTokens gives them to the running node, and wakes what reads for the services that have no token of their own.
func (a *Agent) tellTokens(now time.Duration, s *local.State) {
	s.SetTokens(now, a.nodeTokens())
	a.tasks.services.notify()
}

// reloadTokens takes over the tokens of the configuration, and logs which of those in use it has replaced.
func (a *Agent) reloadTokens(c *Reloaded) error {
	before := a.tokens.now.Load().names()
	if err := a.tokens.configure(c.Tokens, c.TokensFile); err != nil {
		return err
	}
	after := a.tokens.now.Load().names()
	for _, kind := range kinds {
		if *before[kind] != *after[kind] {
			a.log.Info("agent: the reload has changed an ACL token", "token", kind, "removed", *after[kind] == "")
		}
	}
	return nil
}

// setToken gives the running agent another token.
func (a *Agent) setToken(name, secret string) error {
	if err := a.tokens.set(name, secret); err != nil {
		return err
	}
	a.reloadStaleAnswers()
	a.log.Info("agent: Updated agent's ACL token", "token", name)
	return a.runner.Call(a.ctx, func(n *node.Node) { n.WithAgent(a.tellTokens) })
}
