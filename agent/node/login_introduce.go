package node

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/filter"
	"concord/catalog/template"
)

// Introductions says which new client agents servers believe, because they have a JSON Web Token
// (auto_config.authorization).
type Introductions struct {
	// Method says which tokens count, as an auth method of type jwt does. The catalog has no such method.
	Method catalog.AuthMethod
	// Assertions are selectors, and each has to choose the claims of the token. ${node} stands for the name of the
	// agent.
	Assertions []string
}

// Introducer is the name of the Method. No auth method can have it.
const Introducer = "auto_config.authorization"

// agentName is what agents may be called that introduce themselves. A selector could not tell other names from its own
// text.
var agentName = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,128}$`)

var (
	errNoIntroductions = errors.New("auto_config is not enabled on the servers: " +
		"set auto_config.authorization on all of them")
	errAgentName = errors.New("auto_config needs a node name of letters, digits, dots, dashes and underscores: " +
		"set node_name")
	errNotAsserted = errors.New("Permission denied: the claims of the intro token do not match " +
		"auto_config.authorization.static.claim_assertions, or the name of this agent")
)

// Rule is a binding rule that gives a node identity to an agent if the assertions hold.
func (i *Introductions) Rule(node string) (*catalog.BindingRule, error) {
	if !agentName.MatchString(node) {
		return nil, errAgentName
	}
	variables := map[string]string{"node": node, "segment": "", "partition": "default"}
	var all []string
	for _, a := range i.Assertions {
		text, err := template.Render(a, template.Scope{Variables: variables, Match: func(int) string { return "" }})
		if err == nil {
			err = filter.Check(text) // "a) or (b" would only be an expression within brackets
		}
		if err != nil {
			return nil, fmt.Errorf("claim_assertions: %q: %w", a, err)
		}
		all = append(all, "("+text+")")
	}
	// The identity only tells that the rule fits. The agent gets one for the name as it writes it.
	return &catalog.BindingRule{AuthMethod: i.Method.Name, BindType: catalog.BindNode, BindName: "agent",
		Selector: strings.Join(all, " and ")}, nil
}

// introduce has the token of a new client agent checked.
func (l leadership) introduce(c *call, p *wire.Introduce) {
	refuse := func(err error) { l.n.calls.Respond(c, refused(err.Error())) }
	settings := l.n.cfg.Introductions
	if settings == nil || p.Proof == nil {
		refuse(errNoIntroductions)
		return
	}
	rule, err := settings.Rule(p.Node)
	if err != nil {
		refuse(err)
		return
	}
	l.prove(c, ProofTask{Method: &settings.Method, Rules: []*catalog.BindingRule{rule}, Proof: p.Proof})
}

func isIntroduction(c *call) bool {
	_, is := c.Req.Procedure.(*wire.Introduce)
	return is
}

// admitAgent answers an agent whose token was checked. With ACLs, the agent first gets a token of the cluster.
func (l leadership) admitAgent(c *call, checked *catalog.Login) {
	p := c.Req.Procedure.(*wire.Introduce)
	switch {
	case len(checked.Token.NodeIdentities) == 0:
		l.n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: errNotAsserted.Error()})
		return
	case !l.n.cfg.ACL.Enabled || p.Proof.SecretID == "":
		l.n.calls.Respond(c, &wire.Response{})
		return
	}
	t := AgentToken(p.Node, l.n.cfg.Datacenter, p.Proof.SecretID, l.n.wallTime())
	t.Local = true
	t.Description = IntroducedDescription(p.Node)
	l.Propose(&catalog.DeleteToken{AccessorID: t.AccessorID}, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			l.n.calls.Respond(c, resp)
			return
		}
		l.proposeFor(c, &catalog.WriteToken{Token: *t, Create: true}, func(resp *wire.Response) {
			l.n.calls.Respond(c, loginOutcome(afterFirstStep(resp)))
		})
	})
}

// IntroducedDescription is that of the token which auto_config issues for a node. The words are Consul's.
func IntroducedDescription(node string) string {
	return fmt.Sprintf("Auto Config Token for Node %q", node)
}

// AgentToken is the ACL token of a client agent. It allows what the agent of that node needs, and nothing else.
//
// Each node has one accessor. So an agent that asks again, because it never heard the answer or lost its disk, leaves
// no token behind: delete the earlier one first.
func AgentToken(node, datacenter, secret string, now time.Time) *catalog.Token {
	return &catalog.Token{AccessorID: AgentAccessor(node, datacenter), SecretID: secret, Description: "Agent of " + node,
		CreateTime: now,
		Grants:     catalog.Grants{NodeIdentities: []catalog.NodeIdentity{{NodeName: node, Datacenter: datacenter}}}}
}

// AgentAccessor is the accessor ID of a node's AgentToken.
func AgentAccessor(node, datacenter string) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte("agent:"+strings.ToLower(wanName(node, datacenter)))).String()
}
