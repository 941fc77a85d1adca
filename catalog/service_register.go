package catalog

import (
	"cmp"
	"fmt"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Register creates or updates a node and, if given, a service and checks of it
// (PUT /v1/catalog/register).
type Register struct {
	ID              string
	Node            string
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	NodeMeta        map[string]string
	Locality        *Locality
	Service         *NodeService
	Check           *HealthCheck
	Checks          []*HealthCheck
	SkipNodeUpdate  bool
	// NodeID is set by an agent that leaves its node as it is. If the node of that name has another ID, nothing is
	// registered.
	NodeID string `json:"-"`
}

func (r *Register) Fields(c *field.Coder) {
	c.String(&r.ID)
	c.String(&r.Node)
	c.String(&r.Address)
	c.String(&r.Datacenter)
	c.StringMap(&r.TaggedAddresses)
	c.StringMap(&r.NodeMeta)
	field.Optional(c, &r.Service)
	field.Optional(c, &r.Check)
	field.List(c, &r.Checks, field.Optional)
	c.Bool(&r.SkipNodeUpdate)
	c.Later()
	field.Optional(c, &r.Locality)
	c.Rare()
	c.String(&r.NodeID)
}

func (c *Register) validate() error {
	if c.Node == "" {
		return ErrNoNode
	}
	if c.Address == "" && !c.SkipNodeUpdate {
		return ErrNoAddress
	}
	if err := validateNodeID(c.ID); err != nil {
		return err
	}
	if c.Service != nil {
		if err := validateService(c.Service); err != nil {
			return err
		}
	}
	for _, check := range c.checks() {
		if check.CheckID == "" && check.Name == "" {
			return ErrNoCheckID
		}
		if check.Node != "" && check.Node != c.Node {
			return fmt.Errorf("Node '%s' for check '%s' doesn't match register request node '%s'", check.Node, cmp.Or(check.CheckID, check.Name), c.Node)
		}
	}
	return nil
}

func (c *Register) prepare() error {
	if c.Service != nil {
		if err := c.Service.Refusal(c.Node); err != nil {
			return err
		}
	}
	c.Service.complete()
	for _, check := range c.checks() {
		check.complete()
	}
	return nil
}

func (*Register) home() Home { return HomeHere }

func (c *Register) permit(a *applier, by *Rights) error {
	if plan, _ := a.planNode(c); plan.write {
		if err := a.permitNode(by, c.Node, c.ID); err != nil {
			return err
		}
	}
	service, checks := normalized(c)
	if service != nil {
		if err := a.permitService(by, c.Node, service); err != nil {
			return err
		}
		if err := a.permitGateway(by, service); err != nil {
			return err
		}
	}
	for _, check := range checks {
		if service == nil || !sameName(check.ServiceID, service.ID) {
			if err := a.permitOwner(by, c.Node, check); err != nil {
				return err
			}
		}
		if err := a.permitStoredCheck(by, c.Node, check.CheckID); err != nil {
			return err
		}
	}
	return nil
}

func (c *Register) apply(a *applier) Result {
	refusal := a.register(c)
	return Result{OK: refusal == "", Err: refusal}
}

// register returns why the registration is refused; then nothing was changed.
func (a *applier) register(c *Register) (refusal string) {
	plan, refusal := a.planNode(c)
	if refusal != "" {
		return refusal
	}
	return a.registerBy(&plan, c)
}

// registerBy is register after the decision about the node.
func (a *applier) registerBy(plan *nodePlan, c *Register) (refusal string) {
	service, checks := normalized(c)
	part := fold(c.Node)
	for _, check := range checks {
		if refusal := a.missingService(part, service, check); refusal != "" {
			return refusal
		}
	}
	a.writeNode(plan)
	if a.bare = ""; plan.current == nil {
		a.bare = part
	}
	if service != nil {
		a.putService(cmp.Or(plan.node, plan.current), service)
	}
	if len(checks) >= manyChecks { // no check changes a service or creates a session
		a.sessionsByCheck, a.servicesTouched = a.indexSessions(part), map[string]bool{}
	}
	for _, check := range checks {
		a.putCheck(c.Node, check, service)
	}
	a.sessionsByCheck, a.servicesTouched = nil, nil
	return ""
}

// manyChecks is from how many checks in a registration it pays to read the node's sessions in advance.
const manyChecks = 8

// normalized returns copies of the service and the checks of c with the defaults filled in.
func normalized(c *Register) (*NodeService, []*HealthCheck) {
	var service *NodeService
	if c.Service != nil {
		s := *c.Service
		if s.ID == "" {
			s.ID = s.Service
		}
		if s.Tags == nil {
			s.Tags = []string{}
		}
		if s.Weights == nil {
			s.Weights = &Weights{Passing: 1, Warning: 1}
		}
		s.completePorts()
		service = &s
	}
	var checks []*HealthCheck
	for _, check := range c.checks() {
		hc := *check
		hc.PeerName = ""
		hc.Node = c.Node
		if hc.CheckID == "" {
			hc.CheckID = hc.Name
		}
		if hc.Status == "" {
			hc.Status = HealthCritical
		}
		hc.ServiceName, hc.ServiceTags = "", []string{}
		checks = append(checks, &hc)
	}
	return service, checks
}

// missingService refuses a check of a service that is neither there nor about to be registered.
func (a *applier) missingService(node string, registered *NodeService, check *HealthCheck) (refusal string) {
	if check.ServiceID == "" || registered != nil && fold(registered.ID) == fold(check.ServiceID) {
		return ""
	}
	if _, ok := a.get(key(tableNodeServices, node, fold(check.ServiceID))); ok {
		return ""
	}
	return (&unknownService{check}).Error()
}

// checks returns the checks in c, without nil ones.
func (c *Register) checks() []*HealthCheck {
	var list []*HealthCheck
	for _, check := range c.Checks {
		if check != nil {
			list = append(list, check)
		}
	}
	if c.Check != nil {
		list = append(list, c.Check)
	}
	return list
}

// Deregister removes a check, a service with its checks, or a whole node (PUT /v1/catalog/deregister). The more
// specific of ServiceID and CheckID counts.
type Deregister struct {
	Datacenter string
	Node       string
	ServiceID  string
	CheckID    string
	// NodeID is set by an agent that removes its own records. If the node of that name has another ID, nothing is removed.
	NodeID string `json:"-"`
}

func (d *Deregister) Fields(c *field.Coder) {
	c.String(&d.Datacenter)
	c.String(&d.Node)
	c.String(&d.ServiceID)
	c.String(&d.CheckID)
	c.Later()
	c.String(&d.NodeID)
}

func (c *Deregister) validate() error {
	if c.Node == "" {
		return ErrNoNode
	}
	return nil
}

func (*Deregister) prepare() error { return nil }

func (*Deregister) home() Home { return HomeHere }

func (c *Deregister) permit(a *applier, by *Rights) error {
	denied := a.permitNode(by, c.Node, "")
	switch {
	case denied == nil:
		return nil
	case c.ServiceID != "":
		s, _ := a.service(fold(c.Node), fold(c.ServiceID))
		if s == nil {
			return fmt.Errorf("Unknown service ID '%s'", c.ServiceID)
		}
		return by.Need(acl.Service, acl.Write, s.Service)
	case c.CheckID != "":
		check, _ := a.check(fold(c.Node), fold(c.CheckID))
		if check == nil {
			return fmt.Errorf("Unknown check ID '%s'", c.CheckID)
		}
		return a.permitOwner(by, c.Node, check)
	}
	return denied
}

func (c *Deregister) apply(a *applier) Result {
	refusal := a.deregister(c)
	return Result{OK: refusal == "", Err: refusal}
}

// deregister removes the records that c names, if they are there, or returns why that is refused.
func (a *applier) deregister(c *Deregister) (refusal string) {
	part := fold(c.Node)
	n := a.node(part)
	switch {
	case n == nil:
	case c.NodeID != "" && !strings.EqualFold(c.NodeID, n.ID):
		return n.reserves(c.Node)
	case c.ServiceID != "":
		if s, _ := a.service(part, fold(c.ServiceID)); s != nil {
			a.deleteService(n, s)
		}
	case c.CheckID != "":
		if check, _ := a.check(part, fold(c.CheckID)); check != nil {
			a.deleteCheck(part, check)
		}
	default:
		a.deleteNode(n)
	}
	return ""
}
