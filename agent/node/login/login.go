// Package login checks who a client is that wants to log in: by a JSON Web Token (RFC 7519), by the service account of
// a pod of Kubernetes, or by OpenID Connect. Binding rules then say what the client may do.
//
// Strangers send proofs, and checking one may need an answer of another server. So there is a bound on the time, the
// size, and the number of checks at once. A slow server only delays the clients of its own auth method.
package login

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
	"concord/transport/network"
)

// Proof is what a client sends to log in.
type Proof = wire.Proof

const (
	// patience is how long a check may take. The agent that asks for it waits a little longer.
	patience = 8 * time.Second
	// maxChecks bounds the checks at once for one auth method.
	maxChecks = 32
	// refresh is how long what a provider says of itself counts. Its keys are fetched whenever a token has a new one.
	refresh = time.Hour
	// refreshRetry follows a failed refresh. A key that the provider has withdrawn counts until one succeeds.
	refreshRetry = time.Minute
	// maxMethods bounds the auth methods whose keys are kept.
	maxMethods = 1024
)

// ErrBusy says that too many clients of an auth method log in at once.
var ErrBusy = errors.New("too many concurrent logins with this auth method, try again")

// method is an auth method that is ready to check proofs.
type method interface {
	identify(ctx context.Context, now time.Time, proof *Proof) (*Identity, error)
}

// keyed is a method that checks signatures by itself. It has no keys of its provider until it needs them, or is told to
// fetch them.
type keyed interface {
	fetchKeys(ctx context.Context) error
}

// Verifier checks proofs. It is safe for concurrent use.
type Verifier struct {
	// Datacenter is that of the tokens.
	Datacenter string
	// Log hears of binding rules in doubt, and of providers that fail; nil: nobody does.
	Log *loglimit.Log
	// Network leads to the servers of auth methods; nil: the operating system.
	Network network.Network
	// Now is the clock; nil: time.Now.
	Now func() time.Time

	mu      sync.Mutex
	methods map[string]*opened // by name
	secret  []byte             // signs what clients bring back
}

// opened is an auth method with what was fetched for it.
type opened struct {
	index uint64        // the method's ModifyIndex
	turns chan struct{} // has a place for each check under way
	log   *loglimit.Log

	gate   chan struct{} // lets one check at a time look at the rest
	method method
	old    time.Time // from then on the method is made ready again
	failed bool      // the last refresh did
	kept   memory
}

// memory is what stays when a method is made ready again.
type memory struct {
	secret  []byte      // signs what the method sends around
	refused atomic.Bool // a provider did not take the client's secret in a header
}

// Login checks a proof, and returns the command that creates the token. A catalog.Denied says that nothing is bound to
// the client. Any other error says what is wrong with the proof, or with the settings of the method.
func (v *Verifier) Login(ctx context.Context, m *catalog.AuthMethod, rules []*catalog.BindingRule,
	proof *Proof) (*catalog.Login, error) {
	o, release, err := v.turn(m)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	now := v.now().UTC()
	ready, err := o.prepare(ctx, m, now)
	if err != nil {
		return nil, err
	}
	id, err := ready.identify(ctx, now, proof)
	if err != nil {
		return nil, err
	}
	if id.untold != nil && v.Log != nil {
		v.Log.Warn("acl: some claims are unavailable, continuing the login without them",
			"auth_method", m.Name, "error", id.untold)
	}
	l := &catalog.Login{MethodIndex: m.ModifyIndex, Token: catalog.Token{AccessorID: proof.AccessorID,
		SecretID:   proof.SecretID,
		AuthMethod: m.Name, Local: !m.Global(), CreateTime: now}}
	if m.MaxTokenTTL > 0 {
		l.Token.ExpirationTime = now.Add(time.Duration(m.MaxTokenTTL))
	}
	err = id.login(l, rules, func(b *catalog.BindingRule, why error) {
		if v.Log != nil {
			v.Log.Warn("acl: skipped a binding rule, because it depends on a claim that the client lacks",
				"auth_method", m.Name,
				"rule", b.ID, "reason", why)
		}
	})
	if err != nil {
		return nil, err
	}
	for i := range l.Token.NodeIdentities {
		l.Token.NodeIdentities[i].Datacenter = v.Datacenter
	}
	l.Token.Description, err = describe(m, proof.Meta, id.names)
	return l, err
}

func (v *Verifier) now() time.Time {
	if v.Now == nil {
		return time.Now()
	}
	return v.Now()
}

// turn waits for nothing: it finds a place among the checks of a method, or fails.
func (v *Verifier) turn(m *catalog.AuthMethod) (o *opened, release func(), err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if o = v.methods[m.Name]; o == nil || o.index != m.ModifyIndex {
		if v.methods == nil || len(v.methods) >= maxMethods {
			v.methods = map[string]*opened{}
		}
		if v.secret == nil {
			v.secret = make([]byte, 32)
			rand.Read(v.secret) // it never fails
		}
		o = &opened{index: m.ModifyIndex, turns: make(chan struct{}, maxChecks), gate: make(chan struct{}, 1),
			kept: memory{secret: v.secret}, log: v.Log}
		v.methods[m.Name] = o
	}
	select {
	case o.turns <- struct{}{}:
		return o, func() { <-o.turns }, nil
	default:
		return nil, nil, ErrBusy
	}
}

// prepare makes the method ready, or waits until another client's check has done so. It does so again after a while,
// because providers change. If that fails, what was known still counts.
func (o *opened) prepare(ctx context.Context, m *catalog.AuthMethod, now time.Time) (method, error) {
	select {
	case o.gate <- struct{}{}:
		defer func() { <-o.gate }()
	case <-ctx.Done():
		return nil, fmt.Errorf("timed out initializing auth method %q: %w", m.Name, ctx.Err())
	}
	if o.method != nil && now.Before(o.old) {
		return o.method, nil
	}
	s, err := settingsOf(m)
	if err != nil {
		return nil, fmt.Errorf("auth method %q: %w", m.Name, err)
	}
	if o.method != nil {
		o.renew(ctx, m.Name, s, now)
		return o.method, nil
	}
	ready, err := s.open(ctx, &o.kept)
	if err != nil {
		return nil, err
	}
	o.method, o.old = ready, now.Add(refresh)
	return ready, nil
}

// renew replaces the method once its successor has the provider's keys. The caller holds the gate. Other checks wait
// for the first attempt, so that none uses a withdrawn key, but not for the retries at a provider that is down.
func (o *opened) renew(ctx context.Context, name string, s settings, now time.Time) {
	o.old = now.Add(refreshRetry)
	retries := o.failed
	if retries {
		<-o.gate
	}
	ready, err := s.open(ctx, &o.kept)
	if k, ok := ready.(keyed); ok && err == nil {
		err = k.fetchKeys(ctx)
	}
	if retries {
		o.gate <- struct{}{}
	}
	if o.failed = err != nil; !o.failed {
		o.method, o.old = ready, now.Add(refresh)
	} else if o.log != nil {
		o.log.Warn("acl: failed to refresh an auth method, continuing with its known keys: check its provider",
			"auth_method", name, "error", err)
	}
}

// defaultNameFormat is what Consul 2 stores in an auth method that has no TokenNameFormat.
const defaultNameFormat = "${auth_method_type}-${auth_method_name}"

// describe is the description of a token.
func describe(m *catalog.AuthMethod, meta map[string]string, names map[string]string) (string, error) {
	text := catalog.LoginDescription
	if m.TokenNameFormat != "" && m.TokenNameFormat != defaultNameFormat {
		all := map[string]string{"auth_method_type": m.Type, "auth_method_name": m.Name}
		for name, value := range names {
			all[name] = value
		}
		var err error
		if text, err = render(m.TokenNameFormat, all); err != nil {
			return "", fmt.Errorf("error interpreting TokenNameFormat: %w", err)
		}
	}
	if len(meta) == 0 {
		return text, nil
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(meta)
	return text + ": " + strings.TrimSpace(b.String()), err
}
