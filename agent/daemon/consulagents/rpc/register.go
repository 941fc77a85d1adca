package rpc

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// An agent compares its services and checks with these answers every minute or two, and registers again what differs.
// It tells nil from empty, and whole numbers from others. So they give back what agents send.
func init() {
	serves(map[string]method{
		"Catalog.Register":        with(register),
		"Catalog.Deregister":      with(deregister),
		"Catalog.NodeServiceList": with(nodeServiceList),
		"Catalog.NodeServices":    with(nodeServices),
		"Health.NodeChecks":       with(nodeChecks),
	})
}

// service is a catalog.NodeService with the configuration of its proxy unfolded.
type service struct {
	catalog.NodeService
	Proxy catalog.ProxyConfig
}

// registration is a catalog.Register with such a service.
type registration struct {
	catalog.Register
	Service *struct {
		service
		Connect struct {
			Native         bool
			SidecarService *struct{}
		}
	}
	PeerName string
}

// register is for an agent's own node, and for whatever its clients register in the catalog.
func register(c *call, r *registration) (any, error) {
	cmd := &r.Register
	cmd.Datacenter = c.Datacenter()
	if r.PeerName != "" || r.Service != nil && r.Service.PeerName != "" {
		return nil, catalog.ErrPeerName
	}
	if r.Service != nil {
		cmd.Service = &r.Service.NodeService
		cmd.Service.Proxy, cmd.Service.Connect.Native = r.Service.Proxy.Proxy(), r.Service.Connect.Native
		if r.Service.Connect.SidecarService != nil {
			return nil, errors.New("Connect: catalog registration does not support sidecar services: " +
				"register the proxy as a separate service")
		}
	}
	if err := c.checkNames(cmd.Node, cmd.Service); err != nil {
		return nil, err
	}
	onlyPorts := r.Service != nil && r.Service.Port == 0 && len(r.Service.Ports) > 0
	if r.Service != nil && len(r.Service.Ports) == 0 {
		r.Service.Ports = nil // also if the agent's service breaks a rule, and so is not completed
	}
	if err := catalog.Prepare(cmd); err != nil && !c.tolerates(cmd) {
		return nil, err
	}
	resp, err := c.Do(&wire.Request{Command: wire.AppendCommand(nil, cmd)})
	if r.Service != nil && ofAgent(cmd) && (err == nil || endpoint.StatusOf(err) == http.StatusForbidden) {
		c.server.noteRegistration(cmd, err)
	}
	switch {
	case err != nil:
		return nil, err
	case resp.Result.Err != "":
		return nil, errors.New(resp.Result.Err)
	case r.Service != nil && ofAgent(cmd):
		c.server.habits.learn(cmd.Node, &r.Service.service, onlyPorts)
	}
	return done, nil
}

// tolerates tells whether a service that breaks a rule is registered all the same. An agent has accepted its services
// by the rules of its own version, and its clients can send whatever it sends. So the service must follow the rules
// that all versions have, unless the catalog has the same fault already.
func (c *call) tolerates(r *catalog.Register) bool {
	if catalog.Validate(r) != nil {
		return false
	}
	old := c.storedService(r.Node, r.Service)
	if old != nil && fmt.Sprint(old.Refusal(r.Node)) == fmt.Sprint(r.Service.Refusal(r.Node)) {
		return true
	}
	return validInSomeVersion(r.Service) && slices.ContainsFunc(c.callers(), func(m swim.Member) bool {
		return m.Name == r.Node && m.ID == r.ID
	})
}

// validInSomeVersion has the rules by which every agent since Consul 1.7 refuses a service.
func validInSomeVersion(s *catalog.NodeService) bool {
	if s.Kind == catalog.KindProxy &&
		(s.Proxy.Config().DestinationServiceName == "" || s.Port == 0 && s.SocketPath == "" || s.Connect.Native) {
		return false
	}
	return s.ValidateMeta() == nil
}

// ofAgent tells whether a registration looks like an agent's own. Any client can make it look so.
func ofAgent(r *catalog.Register) bool {
	_, segment := r.NodeMeta["consul-network-segment"]
	return r.ID != "" && segment
}

func deregister(c *call, d *struct {
	catalog.Deregister
	PeerName string
}) (any, error) {
	if d.PeerName != "" {
		return nil, catalog.ErrPeerName
	}
	_, err := c.Write(&d.Deregister)
	return done, err
}

// ownLookup is a lookup of a node's services.
type ownLookup struct {
	lookup
	PeerName *string // agents before 1.13 do not send it
}

func (l *ownLookup) ask(c *call, route string) (any, error) {
	if l.PeerName != nil {
		l.lookup.PeerName = *l.PeerName
	}
	return l.lookup.ask(c, route)
}

// shown is a service in the form that its agent has. Since 1.11 agents take over the virtual addresses that servers
// add. Earlier ones would take them for a difference.
func (l *ownLookup) shown(c *call, node string, stored *catalog.NodeService) *service {
	known := c.server.habits.of(node, stored.ID)
	s := known.form(stored)
	if l.PeerName == nil && c.options.AllowStale && !known.virtual {
		s.TaggedAddresses = catalog.OwnAddresses(s.TaggedAddresses)
	}
	if c.options.AllowStale && known.onlyPorts && len(s.Ports) > 0 {
		s.Port = 0
	}
	return s
}

func nodeServiceList(c *call, l *ownLookup) (any, error) {
	v, err := l.ask(c, "GET /v1/catalog/node-services/{node}")
	if err != nil {
		return nil, err
	}
	n := v.(*catalog.NodeServiceList)
	out := struct {
		Node     *catalog.Node
		Services []*service
	}{Node: n.Node}
	if n.Services != nil {
		out.Services = make([]*service, len(n.Services))
	}
	for i, s := range n.Services {
		out.Services[i] = l.shown(c, n.Node.Node, s)
	}
	return c.indexed("NodeServices", out, nil)
}

func nodeServices(c *call, l *ownLookup) (any, error) {
	v, err := l.ask(c, "GET /v1/catalog/node/{node}")
	n, _ := v.(*catalog.NodeServices)
	if n == nil {
		return c.indexed("NodeServices", nil, err)
	}
	out := struct {
		Node     *catalog.Node
		Services map[string]*service
	}{n.Node, map[string]*service{}}
	for id, s := range n.Services {
		out.Services[id] = l.shown(c, n.Node.Node, s)
	}
	return c.indexed("NodeServices", out, nil)
}

func nodeChecks(c *call, l *lookup) (any, error) {
	v, err := l.ask(c, "GET /v1/health/node/{node}")
	if err != nil {
		return nil, err
	}
	checks := slices.Clone(v.([]*catalog.HealthCheck))
	for i, check := range checks {
		if len(check.ServiceTags) == 0 && !c.server.habits.of(check.Node, check.ServiceID).emptyTags {
			bare := *check
			bare.ServiceTags, checks[i] = nil, &bare
		}
	}
	return c.indexed("HealthChecks", checks, nil)
}

// habit is how an agent's form of a service differs from the usual one, in what the catalog does not keep.
type habit struct {
	emptyTags bool
	onlyPorts bool   // it has named ports, and no Port
	virtual   bool   // it has taken over its virtual addresses
	proxy     []byte // as the agent has it; nil: as usual
	stands    uint64 // the hash of the catalog.Proxy that it stands for
}

// maxHabits bounds all habits, in bytes. habitSize is what one takes beside its proxy.
const maxHabits, habitSize = 16 << 20, 96

// habits are those that this server has seen in registrations. If it lacks one, the agent registers once more, which
// changes nothing in the catalog and teaches it.
type habits struct {
	mu   sync.Mutex
	all  map[uint64]habit // by the hash of node and service ID
	size int
}

var seed = maphash.MakeSeed()

func habitKey(node, id string) uint64 {
	return maphash.Comparable(seed, [2]string{strings.ToLower(node), strings.ToLower(id)})
}

func (h *habits) of(node, id string) habit {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.all[habitKey(node, id)]
}

// learn notes the form of a service that was registered.
func (h *habits) learn(node string, sent *service, onlyPorts bool) {
	now, folded := habit{emptyTags: sent.Tags != nil && len(sent.Tags) == 0}, sent.NodeService.Proxy
	now.onlyPorts = onlyPorts
	now.virtual = len(catalog.OwnAddresses(sent.TaggedAddresses)) < len(sent.TaggedAddresses)
	if !reflect.DeepEqual(folded.Config(), sent.Proxy) {
		p, _ := codec.Marshal(sent.Proxy) // it came in that form
		now.proxy, now.stands = p, maphash.String(seed, string(folded))
	}
	key := habitKey(node, cmp.Or(sent.ID, sent.Service))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forget(key)
	if !now.emptyTags && !now.virtual && !now.onlyPorts && now.proxy == nil {
		return
	}
	h.size += habitSize + len(now.proxy)
	for other := range h.all { // any will do: many belong to services that are gone
		if h.size <= maxHabits {
			break
		}
		h.forget(other)
	}
	if h.all == nil {
		h.all = map[uint64]habit{}
	}
	h.all[key] = now
}

// forget forgets a habit. mu is held.
func (h *habits) forget(key uint64) {
	if old, there := h.all[key]; there {
		h.size -= habitSize + len(old.proxy)
		delete(h.all, key)
	}
}

// form is a service of the catalog with a habit, or without any.
func (h habit) form(stored *catalog.NodeService) *service {
	s := &service{NodeService: *stored}
	if len(s.Tags) == 0 && !h.emptyTags {
		s.Tags = nil
	}
	if h.proxy == nil || h.stands != maphash.String(seed, string(stored.Proxy)) || codec.Decode(h.proxy, &s.Proxy) != nil {
		s.Proxy = stored.Proxy.Config()
	}
	return s
}
