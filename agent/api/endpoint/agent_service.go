package endpoint

import (
	"concord/agent/node/local"
	"concord/catalog"
)

// agentService is a service as the agent's own endpoints show it.
type agentService struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Meta              map[string]string
	Port              int
	Ports             catalog.Ports `json:",omitempty" bexpr:"-"`
	Address           string
	SocketPath        string                            `json:",omitempty"`
	TaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	Weights           *catalog.Weights
	EnableTagOverride bool
	ContentHash       string `json:",omitempty" bexpr:"-"`
	Datacenter        string
	Locality          *catalog.Locality `json:",omitempty" bexpr:"-"`
	Proxy             agentProxy        `json:",omitempty"`
	Connect           *agentConnect     `json:",omitempty"`
}

func (q *request) local(s *catalog.NodeService) *agentService {
	proxy, connect := meshOf(s)
	meta := s.Meta
	if meta == nil {
		meta = map[string]string{} // for clients that are strict about types
	}
	return &agentService{Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: s.Tags, Meta: meta,
		Port: s.Port, Ports: s.Ports, Address: s.Address, SocketPath: s.SocketPath, TaggedAddresses: s.TaggedAddresses,
		Weights: s.Weights, EnableTagOverride: s.EnableTagOverride, Datacenter: q.api.cfg.Datacenter,
		Locality: s.Locality,
		Proxy:    proxy, Connect: connect}
}

func listAgentServices(q *request) (any, error) {
	all, partial, err := q.agent().Services(q.ctx())
	if err != nil {
		return nil, err
	}
	q.call.Meta.NoteFiltered(partial)
	byID := map[string]*agentService{}
	for i := range all {
		byID[all[i].Service.ID] = q.local(&all[i].Service)
	}
	return q.filtered(byID)
}

// readAgentService responds with a service, and has its hash in the response, too.
func readAgentService(q *request) (any, error) {
	v, err := q.awaitLocal(q.agent().ServicesChanged, func() (any, error) {
		found, err := q.agent().Service(q.ctx(), q.Arg)
		if err == nil && found == nil {
			err = notFound("unknown service ID: %s", q.Arg)
		}
		if err != nil {
			return nil, err
		}
		return q.local(&found.Service), nil
	})
	if err != nil {
		return nil, err
	}
	s := v.(*agentService)
	s.ContentHash = q.call.Meta.Hash
	return s, nil
}

// definition reads the body as a definition.
func definition[T any](q *request, decode func(map[string]any) (T, error)) (def T, err error) {
	var body map[string]any
	if err := q.decode(&body); err != nil {
		return def, err
	}
	def, err = decode(body)
	if err != nil {
		return def, BadRequest("Request decode failed: %v", err)
	}
	q.Trail.noteBody(def)
	return def, nil
}

func registerService(q *request) (any, error) {
	def, err := definition(q, local.DecodeService)
	if err == nil {
		err = q.checkNames(def.ID, def.Name)
	}
	if err != nil {
		return nil, err
	}
	replace, err := q.flag("replace-existing-checks")
	if err != nil {
		return nil, err
	}
	return q.change(func(a AgentState) error {
		if replace {
			return a.AddServiceReplacingChecks(def)
		}
		return a.AddService(def)
	})
}

func registerCheck(q *request) (any, error) {
	def, err := definition(q, local.DecodeCheck)
	if err != nil {
		return nil, err
	}
	return q.change(func(a AgentState) error { return a.AddCheck(def) })
}

func deregisterService(q *request) (any, error) {
	return q.change(func(a AgentState) error { return a.RemoveService(q.Arg) })
}
