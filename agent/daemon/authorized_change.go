package daemon

import (
	"cmp"
	"context"
	"slices"
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// authorizedChange is the local agent at one moment, for a client with some rights (endpoint.AgentState). A change
// needs the permission for each record that it writes, and for each that it replaces. The servers cannot make up for a
// gap here, because the agent removes records with its own token.
//
// These changes follow without a permission of their own: a service takes its checks and its sidecar with it, what stood
// by takes an ID that becomes free, and a maintenance mode displaces a check that has its ID in another case.
type authorizedChange struct {
	now   time.Duration
	state *local.State
	by    *catalog.Rights
	token []byte // the client's, for definitions that have none; nil: it has none either
	node  string
	// sidecar has the rights of the token in a sidecar's definition, once a sidecarDenied has asked for them.
	sidecar *catalog.Rights
	// gateways has the servers' verdict on each name of a mesh gateway, once an unknownGateway has asked for it.
	gateways map[string]error
}

// unknownGateway is the name of a mesh gateway that a client without mesh:write registers. Only the servers know whether
// the name is new. The event loop cannot wait for them, so the caller asks them and repeats the change.
type unknownGateway string

func (g unknownGateway) Error() string { return "the mesh gateway " + string(g) + " may be new" }

// gatewayDenial tells why the servers would refuse the client's mesh gateway. Without an answer it is nil, so that a
// gateway can restart during an outage. The servers then decide when the agent syncs.
func (c *authorizedAgent) gatewayDenial(ctx context.Context, name string) (denial error) {
	for _, consistency := range []wire.Consistency{wire.Stale, wire.Default} { // a follower may not know the name yet
		read := &wire.Read{Query: &catalog.MeshGatewaysQuery{Registers: name}, Consistency: consistency}
		switch resp := c.agent.Do(ctx, &wire.Request{Token: c.token, Read: read}); resp.Code {
		case wire.OK:
			return nil
		case wire.Denied:
			denial = catalog.Deny(resp.Err)
		default:
			return denial
		}
	}
	return denial
}

// sidecarDenied is the denial of a sidecar whose definition has a token of its own. As in Consul, that token may have the
// permission. The event loop cannot wait for its rights, so the caller looks them up and repeats the change.
type sidecarDenied struct {
	error
	token string
}

func (e *sidecarDenied) Unwrap() error { return e.error }

func (c authorizedChange) AddService(def local.ServiceDefinition) error {
	return c.add(def, c.state.AddService)
}

func (c authorizedChange) AddServiceReplacingChecks(def local.ServiceDefinition) error {
	return c.add(def, c.state.AddServiceReplacingChecks)
}

func (c authorizedChange) add(def local.ServiceDefinition,
	to func(time.Duration, local.ServiceDefinition) error) error {
	if err := c.need(acl.Service, def.Name); err != nil { // a stranger learns nothing from the validation
		return err
	}
	all, err := c.state.Expand(def)
	if err != nil {
		return err
	}
	for i := range all {
		if err := c.permitExpanded(&all[i]); err != nil {
			return err
		}
	}
	if def.Token == nil {
		def.Token = c.token
	}
	return to(c.now, def)
}

func (c authorizedChange) permitExpanded(def *local.ServiceDefinition) error {
	err := c.permitService(def)
	if err == nil || def.SidecarOf == "" || len(def.Token) == 0 {
		return err
	}
	if c.sidecar == nil {
		return &sidecarDenied{err, string(def.Token)}
	}
	if c.by = c.sidecar; c.permitService(def) == nil {
		return nil
	}
	return err
}

// permitService asks for the permissions to register one service with its checks. A proxy gets the connections that are
// meant for its destination, so it needs the permission for that as well.
func (c authorizedChange) permitService(def *local.ServiceDefinition) error {
	names := []string{def.Name}
	if def.Kind == catalog.KindProxy {
		names = append(names, def.Proxy.Config().DestinationServiceName)
	}
	if s, there := c.state.StraySidecar(def.ID); there {
		names = append(names, cmp.Or(s.Service.Proxy.Config().DestinationServiceName, s.Service.Service))
	}
	for _, name := range append(names, c.state.ServicesAt(def.ID)...) {
		if err := c.need(acl.Service, name); err != nil {
			return err
		}
	}
	for i := range def.Checks {
		if err := c.permitCheck(&def.Checks[i], local.Owner{Service: def.Name}); err != nil {
			return err
		}
	}
	if c.state.BringsCode(def) {
		return c.need(acl.Mesh, "")
	}
	if def.Kind != catalog.KindMeshGateway || c.need(acl.Mesh, "") == nil {
		return nil
	}
	if denial, asked := c.gateways[def.Name]; asked {
		return denial
	}
	return unknownGateway(def.Name)
}

// permitCheck asks for the permissions to register one check for an owner.
func (c authorizedChange) permitCheck(def *local.CheckDefinition, owner local.Owner) error {
	for _, o := range append([]local.Owner{owner}, c.state.ChecksAt(def)...) {
		if err := c.needOwner(o); err != nil {
			return err
		}
	}
	return nil
}

func (c authorizedChange) need(kind acl.Resource, name string) error {
	return c.by.Need(kind, acl.Write, name)
}

func (c authorizedChange) needOwner(o local.Owner) error {
	switch {
	case o.Service != "":
		return c.need(acl.Service, o.Service)
	case o.Unknown && c.by.NeedAll(acl.Service, acl.Write) == nil:
		return nil
	}
	return c.need(acl.Node, c.node)
}

// needService asks for the permission for a stored service.
func (c authorizedChange) needService(id string) error {
	s, there := c.state.Service(id)
	if !there {
		return local.UnknownService(id)
	}
	return c.need(acl.Service, s.Service.Service)
}

// needCheck asks for the permission for a stored check.
func (c authorizedChange) needCheck(id string) error {
	old, there := c.state.Check(id)
	if !there {
		return local.UnknownCheck(id)
	}
	return c.needOwner(local.Owner{Service: old.Check.ServiceName})
}

func (c authorizedChange) RemoveService(id string) error {
	if err := c.needService(id); err != nil {
		return err
	}
	return c.state.RemoveService(c.now, id)
}

func (c authorizedChange) AddCheck(def local.CheckDefinition) error {
	s, there := c.state.Service(def.ServiceID)
	if def.ServiceID != "" && !there {
		return c.state.RefuseWithoutService(def)
	}
	if err := c.permitCheck(&def, local.Owner{Service: s.Service.Service}); err != nil {
		return err
	}
	if def.Token == nil {
		def.Token = c.token
	}
	return c.state.AddCheck(c.now, def)
}

func (c authorizedChange) RemoveCheck(id string) error {
	id = c.state.RemovalTarget(id)
	if err := c.needCheck(id); err != nil {
		return err
	}
	return c.state.RemoveCheck(c.now, id)
}

// SetTTL updates each check that a heartbeat may mean, and that the client may write. Only the first of these checks gets a
// failure, because the other checks may belong to healthy instances.
func (c authorizedChange) SetTTL(id, status, output string) error {
	targets := c.state.HeartbeatTargets(id)
	denied := c.needCheck(targets[0])
	if targets = slices.DeleteFunc(targets, func(id string) bool { return c.needCheck(id) != nil }); len(targets) == 0 {
		return denied
	}
	for _, id := range targets {
		if err := c.state.SetTTL(c.now, id, status, output); err != nil || status == catalog.HealthCritical {
			return err
		}
	}
	return nil
}

func (c authorizedChange) Maintenance(id string, on bool, reason string) error {
	err := c.need(acl.Node, c.node)
	if id != "" {
		err = c.needService(id)
	}
	if err != nil {
		return err
	}
	return c.state.Maintenance(c.now, id, on, reason, c.token)
}
