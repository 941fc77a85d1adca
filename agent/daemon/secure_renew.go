package daemon

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"concord/agent/daemon/admission"
	"concord/agent/node"
	"concord/gossip"
	"concord/internal/sys/sleep"
	"concord/transport/certs"
)

const (
	// cutOffAfter is how long a client agent does without servers or a certificate before it doubts its credentials.
	cutOffAfter = 15 * time.Second
	// The pause between two requests grows from renewMin to renewMax, because a whole fleet may be asking.
	renewMin = 2 * time.Second
	renewMax = 30 * time.Second
	// reportEvery is the least time between two log lines with the same failure.
	reportEvery = 5 * time.Minute
)

// renewer gets a client agent of a secure cluster new credentials while it runs: after the servers were rebuilt with
// other keys, after it has missed a rotation of the gossip key, or for a new invitation.
// agent/daemon/admission/DESIGN.md has the rules.
type renewer struct {
	agent   *Agent
	signer  *admission.Signer
	refusal atomic.Pointer[string] // why the servers do not accept this agent; nil: none has said so

	invitation *admission.Secret
	moving     bool      // it has another cluster's credentials, and has not joined that yet
	served     time.Time // when it last had a live server
	certified  time.Time // when it last had a certificate

	failure  string // the last one in the log
	reported time.Time
}

func (r *renewer) run(a *Agent) {
	r.agent, r.invitation = a, a.cfg.Invitation
	started, asked := time.Now(), false
	r.served, r.certified = started, started
	for pause := renewMin; ; {
		lost, cutOff := r.look()
		switch {
		case a.leaving.Load():
			return
		case cutOff || r.moving || r.invitation != nil:
			r.report(r.renew(lost), cutOff)
			pause = min(2*pause, renewMax)
		case r.served.After(started):
			r.refusal.Store(nil)
			pause = renewMin
		case !asked && time.Since(started) >= renewMin: // whoever has just started the agent wants to know of a refusal
			asked = true
			r.report(r.renew(false), false)
		}
		if !sleep.For(a.ctx, pause/2+rand.N(pause/2)) {
			return
		}
	}
}

// look tells whether the agent has long been without a live server, and whether without that or a certificate.
func (r *renewer) look() (lost, cutOff bool) {
	a, seeks := r.agent, false
	_ = a.runner.Call(a.ctx, func(n *node.Node) { seeks = n.SeeksServers() }) // it fails only if the agent ends
	if !seeks {
		r.served = time.Now()
	}
	if a.hasCertificate() {
		r.certified = time.Now()
	}
	lost = time.Since(r.served) >= cutOffAfter
	return lost, lost || time.Since(r.certified) >= cutOffAfter
}

// hasCertificate tells whether the servers have given this agent one that is still valid.
func (a *Agent) hasCertificate() bool {
	return slices.ContainsFunc(a.certs.InUse(), func(own certs.Own) bool {
		return own.File == "" && time.Now().Before(own.Cert.NotAfter)
	})
}

// renew asks the servers, and uses what they give. As long as its own servers live, only an invitation
// moves the agent to another cluster.
func (r *renewer) renew(lost bool) error {
	a := r.agent
	renewal, err := a.renewal()
	if err != nil {
		return err
	}
	had := renewal.Member
	renewal.Invitation = r.invitation
	// The saved servers would keep an agent that is to move in their own cluster.
	at := a.addressesToAsk(a.ctx, r.invitation == nil && !r.moving)
	got, from, err := renewal.Ask(a.ctx, at.named, at.saved...)
	if err != nil {
		return errors.Join(err, at.missing)
	}
	if got.Authority != had.Authority && !lost && r.invitation == nil {
		return nil
	}
	rekeyed, err := r.adopt(had, got)
	if err != nil {
		return err
	}
	r.invitation, r.moving = nil, r.moving || got.Authority != had.Authority || got.Token != had.Token
	switch {
	case r.moving:
		err = a.SwitchCluster(a.ctx, from)
	case rekeyed:
		_, err = a.joinHosts(a.ctx, []string{from}, false, ownCluster)
	default:
		return nil
	}
	if err == nil {
		a.log.Info("secure: this agent has received new credentials", "from", from, "new_token", got.Token != had.Token,
			"new_ca", got.Authority != had.Authority, "new_gossip_key", rekeyed)
		r.moving = false
		r.certify()
	}
	return err
}

// renewal lets this agent prove its membership to servers.
func (a *Agent) renewal() (*admission.Renewal, error) {
	m, err := admission.In(a.cfg.DataDir).Member()
	if m == nil {
		return nil, cmp.Or(err, errors.New("secure/member.json is missing"))
	}
	return &admission.Renewal{Member: m, Node: a.cfg.Node.Name, ID: a.id, Datacenter: a.cfg.Node.Datacenter,
		Network: a.leavingFrom(a.cfg.BindLAN)}, nil
}

// adopt stores credentials and puts them to use. It tells whether the gossip key is a new one. The file of the member
// comes first: whatever a crash leaves undone after it, the agent loses its servers and asks again.
func (r *renewer) adopt(had, got *admission.Member) (rekeyed bool, err error) {
	a := r.agent
	select { // a reload that has read the old files must not end last
	case a.reloading <- struct{}{}:
		defer func() { <-a.reloading }()
	case <-a.ctx.Done():
		return false, a.ctx.Err()
	}
	_, err = gossip.NewKeyring(got.GossipKey) // the agent would not start with an invalid one
	if err == nil {
		err = r.signer.Trust(got)
	}
	if err == nil && *got != *had {
		err = admission.In(a.cfg.DataDir).Replace(got)
	}
	if err == nil && got.Authority != had.Authority {
		err = a.certs.Use(certs.Enrolled{}) // it reads the CA's file again, and forgets what the old servers gave
	}
	if err != nil {
		return false, err
	}
	a.tokens.configureAgent(got.Token)
	if err := a.runner.Call(a.ctx, func(n *node.Node) { n.WithAgent(a.tellTokens) }); err != nil {
		return false, err
	}
	return a.useGossipKey(got.GossipKey)
}

// certify asks for a certificate at once. Agent.enroll may be in a pause of a minute, and takes over after it.
func (r *renewer) certify() {
	a := r.agent
	a.certs.Doubt()
	for end := time.Now().Add(cutOffAfter); !a.hasCertificate() && time.Now().Before(end); {
		if _, err := a.askServers(); err != nil && !sleep.For(a.ctx, enrollRetryMin) {
			return
		}
	}
}

// report tells the operator of a refusal. Other failures only concern an agent that is cut off.
func (r *renewer) report(err error, cutOff bool) {
	refused := errors.Is(err, admission.ErrUnknown)
	if r.refusal.Store(nil); err == nil || !refused && !cutOff {
		return
	}
	text := err.Error()
	if refused {
		r.refusal.Store(&text)
	}
	if text != r.failure || time.Since(r.reported) >= reportEvery {
		r.failure, r.reported = text, time.Now()
		r.agent.log.Warn("secure: failed to renew this agent's credentials, will retry", "error", err)
	}
}

// stats tells the doctor of a refusal.
func (r *renewer) stats() map[string]string {
	if why := r.refusal.Load(); why != nil {
		return map[string]string{"credentials_refused": *why}
	}
	return nil
}
