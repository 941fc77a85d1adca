package catalog

import (
	"cmp"
	"encoding/json"
	"maps"

	"concord/internal/field"
)

// Registration is what it takes to register a deleted service or node again.
type Registration struct {
	// Definition is the body of PUT /v1/agent/service/register for a service, and of PUT /v1/catalog/register for a node.
	Definition json.RawMessage
	// MissingChecks are the checks that Definition lacks: those that may have a secret, or that their agent did not send.
	MissingChecks []MissingCheck `json:",omitempty"`
	// ChecksUnknown tells that the record has no checks, because it was written before the upgrade to concord.4 was
	// finished.
	ChecksUnknown bool `json:",omitempty"`
}

// MissingCheck is what the catalog knew of a check.
type MissingCheck struct {
	CheckID, Name           string
	Type, Interval, Timeout string `json:",omitempty"`
}

func (g *Registration) Fields(c *field.Coder) {
	describeJSON(c, &g.Definition)
	field.List(c, &g.MissingChecks, field.Value)
	c.Bool(&g.ChecksUnknown)
}

func (m *MissingCheck) Fields(c *field.Coder) {
	for _, text := range []*string{&m.CheckID, &m.Name, &m.Type, &m.Interval, &m.Timeout} {
		c.String(text)
	}
}

// noteDeregistration records the deletion of a service or a node. If the command's origin allows it, the checks follow
// the subject's record in the old value, and the row's number is the length of that record. The key of a check's record
// is the definition that its agent sent, if any.
func (a *applier) noteDeregistration(c recordedChange, old record, checks []*HealthCheck) {
	if a.recording == nil {
		return
	}
	if c.op, c.old = opDelete, encode(old); a.origin.Checks {
		c.number = uint64(len(c.old))
		definitions := maps.Collect(eachDefinition(a.origin.Definitions))
		for _, check := range checks {
			kept := *check
			kept.Output, kept.ServiceTags = "", nil
			c.old = AppendRecord(c.old, definitions[fold(check.CheckID)], encode(&kept))
		}
	}
	a.note(c)
}

func (r *historyRow) isDeregistration() bool {
	return r.op == opDelete && (r.kind == kindService || r.kind == kindNode)
}

// oldRecord is the old value without the checks of a deregistration.
func (r *historyRow) oldRecord() []byte {
	if r.isDeregistration() && r.number > 0 {
		return r.old[:min(r.number, uint64(len(r.old)))]
	}
	return r.old
}

// registration decodes the row of a deregistration that has its old value.
func (r *reader) registration(row *historyRow) *Registration {
	g, old := &Registration{ChecksUnknown: row.number == 0}, row.oldRecord()
	var checks []*HealthCheck
	sent := map[string][]byte{}
	for text, record, rest, ok := CutRecord(row.old[len(old):]); ok; text, record, rest, ok = CutRecord(rest) {
		// The leader writes serfHealth, and a maintenance is no part of a definition.
		if c := read[HealthCheck](r, record); c != nil && c.CheckID != SerfCheckID && c.Type != "maintenance" {
			checks, sent[c.CheckID] = append(checks, c), text
		}
	}
	var definition any
	if row.kind == kindService {
		definition = g.ofService(cmp.Or(read[NodeService](r, old), &NodeService{}), checks, sent)
	} else {
		definition = g.ofNode(cmp.Or(read[Node](r, old), &Node{}), checks)
	}
	text, err := json.Marshal(definition)
	g.Definition = text
	r.fail(err)
	return g
}

func (g *Registration) miss(c *HealthCheck) {
	g.MissingChecks = append(g.MissingChecks, MissingCheck{c.CheckID, c.Name, c.Type, c.Interval, c.Timeout})
}

func (g *Registration) ofService(s *NodeService, checks []*HealthCheck, sent map[string][]byte) any {
	type check struct {
		AgentCheck
		Name, Notes  string `json:",omitempty"`
		H2PingUseTLS *bool  `json:",omitempty"` // unlike the catalog, an agent takes its absence for true
	}
	var runnable []check
	for _, c := range checks {
		d, ok := decodeAgentCheck(sent[c.CheckID])
		if p := c.Definition.Probe; !ok && p != nil {
			d, ok = AgentCheck{CheckID: c.CheckID, Probe: *p}, true
		}
		if !ok || !d.runnable() {
			g.miss(c)
			continue
		}
		defined := check{AgentCheck: d, Name: c.Name, Notes: c.Notes}
		if d.H2PING != "" {
			defined.H2PingUseTLS = &d.H2PingUseTLS
		}
		runnable = append(runnable, defined)
	}
	return struct {
		ID, Name                  string
		Kind, Address, SocketPath string                    `json:",omitempty"`
		Port                      int                       `json:",omitempty"`
		Ports                     Ports                     `json:",omitempty"`
		Tags                      []string                  `json:",omitempty"`
		Meta                      map[string]string         `json:",omitempty"`
		TaggedAddresses           map[string]ServiceAddress `json:",omitempty"`
		Weights                   *Weights                  `json:",omitempty"`
		EnableTagOverride         bool                      `json:",omitempty"`
		Locality                  *Locality                 `json:",omitempty"`
		Proxy                     Proxy                     `json:",omitempty"`
		Connect                   Connect                   `json:",omitzero"`
		Checks                    []check                   `json:",omitempty"`
	}{s.ID, s.Service, s.Kind, s.Address, s.SocketPath, s.Port, s.Ports, s.Tags, s.Meta, OwnAddresses(s.TaggedAddresses),
		s.Weights, s.EnableTagOverride, s.Locality, s.Proxy, s.Connect, runnable}
}

func (g *Registration) ofNode(n *Node, checks []*HealthCheck) any {
	type check struct {
		CheckID, Status   string
		Name, Notes, Type string `json:",omitempty"`
		Definition        *Probe `json:",omitempty"`
	}
	var whole []check
	for _, c := range checks {
		if c.Definition.Probe == nil && c.Type != "" { // an agent ran it
			g.miss(c)
			continue
		}
		whole = append(whole, check{c.CheckID, c.Status, c.Name, c.Notes, c.Type, c.Definition.Probe})
	}
	return struct {
		Node, Address             string
		ID                        string            `json:",omitempty"`
		TaggedAddresses, NodeMeta map[string]string `json:",omitempty"`
		Locality                  *Locality         `json:",omitempty"`
		Checks                    []check           `json:",omitempty"`
	}{n.Node, n.Address, n.ID, n.TaggedAddresses, n.Meta, n.Locality, whole}
}
