package command

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"concord/catalog/entry"
)

// expose are the flags of connect expose.
type expose struct {
	service, gateway string
	port             int
	protocol         string
	hosts            list
}

func exposeService(fs *flag.FlagSet) func(*call) error {
	e := &expose{}
	fs.StringVar(&e.service, "service", "", "Name of the service.")
	fs.StringVar(&e.gateway, "ingress-gateway", "", "Name of the ingress gateway, or that of its service.")
	fs.IntVar(&e.port, "port", 0, "Port on which the gateway exposes the service.")
	fs.StringVar(&e.protocol, "protocol", "tcp", "Protocol of the service: tcp, http, http2 or grpc.")
	fs.Var(&e.hosts, "host", "Hostname for which the gateway routes HTTP requests to the service. Can be repeated.")
	return func(c *call) (err error) {
		if e.gateway, e.service, err = localPair(e.gateway, e.service); err != nil {
			return fmt.Errorf("Invalid name of the gateway or service: %w", err)
		}
		switch {
		case e.service == "":
			return errors.New("A service name must be given via the -service flag.")
		case e.gateway == "":
			return errors.New("An ingress gateway service must be given via the -ingress-gateway flag.")
		case e.port == 0:
			return errors.New("A port must be provided via the -port flag.")
		}
		if err := c.usePrimary(); err != nil {
			return err
		}
		allowed, err := e.checkIntention(c)
		if err != nil {
			return err
		}
		if err := e.serve(c); err != nil {
			return err
		}
		if allowed {
			c.ui.Output(fmt.Sprintf("Intention already exists for %q -> %q", e.gateway, e.service))
			return nil
		}
		return e.allow(c)
	}
}

// serve adds the service to the entry of the gateway.
func (e *expose) serve(c *call) error {
	gateway := &entry.IngressGateway{Head: entry.Head{Kind: "ingress-gateway", Name: e.gateway}}
	err := c.api.Get("/v1/config/ingress-gateway/"+e.gateway, nil, gateway)
	if err != nil && !isStatus(err, http.StatusNotFound) {
		return fmt.Errorf("Error fetching existing ingress configuration: %w", err)
	}
	if err := e.add(c, gateway); err != nil {
		return err
	}
	cas := url.Values{"cas": {strconv.FormatUint(gateway.ModifyIndex, 10)}}
	done, err := c.api.Do(http.MethodPut, "/v1/config", cas, gateway)
	if err != nil {
		return fmt.Errorf("Error writing ingress config entry: %w", err)
	}
	if strings.TrimSpace(string(done)) != "true" {
		return errors.New("Ingress config entry was changed while attempting to update, please try again.")
	}
	c.ui.Output(fmt.Sprintf("Successfully updated config entry for ingress service %q", e.gateway))
	return nil
}

func (e *expose) add(c *call, gateway *entry.IngressGateway) error {
	service := entry.IngressService{Name: e.service, Hosts: e.hosts}
	at := slices.IndexFunc(gateway.Listeners, func(l entry.IngressListener) bool { return l.Port == e.port })
	if at < 0 {
		gateway.Listeners = append(gateway.Listeners, entry.IngressListener{Port: e.port, Protocol: e.protocol,
			Services: []entry.IngressService{service}})
		return nil
	}
	l := &gateway.Listeners[at]
	if l.Protocol != e.protocol {
		return fmt.Errorf("Listener on port %d already configured with conflicting protocol %q", e.port, l.Protocol)
	}
	known := slices.IndexFunc(l.Services, func(s entry.IngressService) bool { return s.Name == e.service })
	if known < 0 {
		l.Services = append(l.Services, service)
		return nil
	}
	c.ui.Output(fmt.Sprintf("Updating service definition for %q on listener with port %d", e.service, e.port))
	l.Services[known].Hosts = e.hosts
	return nil
}

// checkIntention tells whether an intention allows the gateway already, or why none can be created. It comes before the
// first write, so that a refusal changes nothing.
func (e *expose) checkIntention(c *call) (allowed bool, _ error) {
	old, err := c.exactIntention(e.gateway, e.service)
	switch {
	case err != nil:
		return false, fmt.Errorf("Error looking up existing intention: %w", err)
	case old == nil && e.lacksPermission(c):
		return false, fmt.Errorf("Error creating intention: Permission denied: use a token with intentions:write on %q",
			e.service)
	case old != nil && old.Action != "allow":
		return false, fmt.Errorf("The intention %s does not allow all connections from the gateway. To keep it, add the "+
			"listener with `config write`. Or change it, for example with `intention create -replace %s %s`", old,
			e.gateway, e.service)
	}
	return old != nil, nil
}

// lacksPermission tells whether the primary datacenter, which stores intentions, is known to deny the write. This
// request fails without ACLs, and after any failure the write itself decides.
func (e *expose) lacksPermission(c *call) bool {
	out, err := c.api.Do(http.MethodPost, "/v1/internal/acl/authorize", nil,
		[]map[string]string{{"Resource": "intention", "Segment": e.service, "Access": "write"}})
	var decisions []struct{ Allow bool }
	return err == nil && json.Unmarshal(out, &decisions) == nil && len(decisions) == 1 && !decisions[0].Allow
}

// allow lets the gateway connect to the service.
func (e *expose) allow(c *call) error {
	i := &intention{SourceName: e.gateway, DestinationName: e.service, Action: "allow"}
	if err := c.api.Put(intentionsPath+"/exact", between(e.gateway, e.service), i); err != nil {
		return fmt.Errorf("Error creating intention: %w\nThe gateway has its listener: run this command again", err)
	}
	c.ui.Output(fmt.Sprintf("Successfully set up intention for %q -> %q", e.gateway, e.service))
	return nil
}
