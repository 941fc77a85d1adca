package daemon

import (
	"time"

	"concord/acl"
	"concord/catalog"
	"concord/node/local"
)

// authorizedChange is the local agent at one moment, for a client with some rights (endpoint.AgentState).
type authorizedChange struct {
	now   time.Duration
	state *local.State
	by    *catalog.Rights
	token []byte // the client's, for definitions that have none; nil: it has none either
	node  string
}

func (c authorizedChange) AddService(def local.ServiceDefinition) error {
	return c.add(def, c.state.AddService)
}

func (c authorizedChange) AddServiceReplacingChecks(def local.ServiceDefinition) error {
	return c.add(def, c.state.AddServiceReplacingChecks)
}

func (c authorizedChange) add(def local.ServiceDefinition,
	to func(time.Duration, local.ServiceDefinition) error) error {
	names := def.Writes()
	if old, there := c.state.Service(def.Key()); there {
		names = append(names, old.Service.Service)
	}
	if rival, there := c.state.ActiveService(def.Key()); there {
		names = append(names, rival.Service.Service)
	}
	for _, name := range names {
		if err := c.by.Need(acl.Service, acl.Write, name); err != nil {
			return err
		}
	}
	if c.state.BringsCode(def) {
		if err := c.by.Need(acl.Mesh, acl.Write, ""); err != nil {
			return err
		}
	}
	if def.Token == nil {
		def.Token = c.token
	}
	return to(c.now, def)
}

// service asks for the permission for a service, if it is there.
func (c authorizedChange) service(id string) error {
	if s, there := c.state.Service(id); there {
		return c.by.Need(acl.Service, acl.Write, s.Service.Service)
	}
	return nil
}

// ofCheck asks for the permission for the checks of a service, or for those of the node.
func (c authorizedChange) ofCheck(service string) error {
	if service == "" {
		return c.by.Need(acl.Node, acl.Write, c.node)
	}
	return c.service(service)
}

// check asks for the permission for a check, if it is there.
func (c authorizedChange) check(id string) error {
	if old, there := c.state.Check(id); there {
		return c.ofCheck(old.Check.ServiceID)
	}
	return nil
}

func (c authorizedChange) RemoveService(id string) error {
	if err := c.service(id); err != nil {
		return err
	}
	return c.state.RemoveService(c.now, id)
}

func (c authorizedChange) AddCheck(def local.CheckDefinition) error {
	if err := c.ofCheck(def.ServiceID); err != nil {
		return err
	}
	if err := c.check(def.Key()); err != nil {
		return err
	}
	if rival, there := c.state.ActiveCheck(def.Key()); there {
		if err := c.ofCheck(rival.Check.ServiceID); err != nil {
			return err
		}
	}
	if def.Token == nil {
		def.Token = c.token
	}
	return c.state.AddCheck(c.now, def)
}

func (c authorizedChange) RemoveCheck(id string) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.state.RemoveCheck(c.now, id)
}

func (c authorizedChange) SetTTL(id, status, output string) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.state.SetTTL(c.now, id, status, output)
}

func (c authorizedChange) Maintenance(id string, on bool, reason string) error {
	if err := c.ofCheck(id); err != nil {
		return err
	}
	return c.state.Maintenance(c.now, id, on, reason, c.token)
}
