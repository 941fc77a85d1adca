package node

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
)

// ProofTask asks who a client is that wants to log in, and what its token may do. Other servers may have to answer, so
// it can take seconds. Without a Proof it asks whether the auth method can work at all.
type ProofTask struct {
	Number uint64 // the node's own
	Method *catalog.AuthMethod
	Rules  []*catalog.BindingRule
	Proof  *wire.Proof // secret: it must not be logged
	URL    bool        // the client only asks where a person logs in
}

// ProofDone is the result of a ProofTask: the command that creates the token, or the answer to the client.
type ProofDone struct {
	Number   uint64
	Login    *catalog.Login
	Response *wire.Response
}

// maxLogins bounds the clients that log in at once.
const maxLogins = 1024

// beginLogin finds the auth method and its rules, and has the proof checked. The leader does it, because it may create
// tokens.
func (l leadership) beginLogin(c *call, proof *wire.Proof, url bool) {
	n := l.n
	switch {
	case !n.cfg.ACL.Enabled:
		n.calls.Respond(c, refused("ACL support disabled"))
		return
	case proof == nil || proof.AuthMethod == "":
		n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: catalog.NoAuthMethod("").Error()})
		return
	}
	l.readFor(c, &catalog.AuthMethodsQuery{Name: proof.AuthMethod}, func(l leadership, found *catalog.Answer) {
		methods := found.Value.([]*catalog.AuthMethod)
		if len(methods) == 0 {
			n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: catalog.NoAuthMethod(proof.AuthMethod).Error()})
			return
		}
		if methods[0].Global() && n.cfg.copiesACLs() {
			n.calls.Respond(c, refused(fmt.Sprintf("global tokens are created in %q: log in there, "+
				"or set the TokenLocality of the auth method to local", n.cfg.ACL.Primary)))
			return
		}
		l.readFor(c, &catalog.BindingRulesQuery{AuthMethod: methods[0].Name}, func(l leadership, found *catalog.Answer) {
			rules := found.Value.([]*catalog.BindingRule)
			l.prove(c, ProofTask{Method: methods[0], Rules: rules, Proof: proof, URL: url})
		})
	})
}

// prove has a task carried out for a client, which waits.
func (l leadership) prove(c *call, t ProofTask) {
	if len(l.logins.waiting) >= maxLogins || t.Method == nil {
		l.n.calls.Respond(c, busy())
		return
	}
	t.Number = l.logins.add(c)
	l.n.env.Prove(t)
}

func (d *ProofDone) tell(n *Node) {
	c := n.server.logins.take(d.Number)
	l, leads := n.server.leadership()
	switch {
	case c == nil:
	case d.Response != nil:
		n.calls.Respond(c, d.Response)
	case !leads || !l.n.calls.MayPropose(c): // the next leader checks the proof itself
		n.calls.Retry(c)
	case l.endsExpired(c):
	case isIntroduction(c):
		l.admitAgent(c, d.Login)
	default:
		l.proposeFor(c, d.Login, func(resp *wire.Response) { n.calls.Respond(c, loginOutcome(resp)) })
	}
}

// loginOutcome is the response to a login or an introduction, given that to its command.
func loginOutcome(resp *wire.Response) *wire.Response {
	if resp.Code == wire.OK && resp.Result.Err != "" {
		return final(refused(resp.Result.Err))
	}
	return resp
}
