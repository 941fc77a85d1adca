package catalog

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// Code lists what a proxy's configuration brings into its Envoy that needs mesh:write (entry.HasCode). Equal parts have
// equal texts.
func (p Proxy) Code() (parts []string) {
	if p == "" {
		return nil
	}
	c := p.Config()
	c.eachCode(func(where string, value any) bool {
		text, _ := json.Marshal(value) // it was JSON before
		parts = append(parts, where+" "+string(text))
		return false
	})
	slices.Sort(parts)
	return parts
}

// WithoutCode is the configuration without that.
func (p Proxy) WithoutCode() Proxy {
	c := p.Config()
	c.eachCode(func(string, any) bool { return true })
	return c.Proxy()
}

// eachCode calls a function for each such part, and removes it if that returns true.
func (c *ProxyConfig) eachCode(remove func(where string, value any) bool) {
	settings := func(of string, all map[string]any) {
		for name, value := range all {
			if entry.IsRaw(name) && remove(of+name, value) {
				delete(all, name)
			}
		}
	}
	settings("", c.Config)
	for i := range c.Upstreams {
		settings(strings.ToLower(c.Upstreams[i].DestinationName)+" ", c.Upstreams[i].Config)
	}
	c.EnvoyExtensions = slices.DeleteFunc(c.EnvoyExtensions, func(fields map[string]any) bool {
		x := entry.EnvoyExtension{Arguments: fields}
		code := x.HasCode()
		for key, value := range fields { // with two spellings of the key, a proxy may read either
			if spelling.Key(key) == "name" {
				code = code || (&entry.EnvoyExtension{Name: fmt.Sprint(value)}).HasCode()
			}
		}
		return code && remove("extension", fields)
	})
}

// BringsCode tells whether a command may bring code into proxies, so that the leader has to ask for the permission.
func BringsCode(c Command) bool {
	switch c := c.(type) {
	case *Register:
		return c.Service != nil && len(c.Service.Proxy.Code()) > 0
	case *TxnWrite:
		return slices.ContainsFunc(c.Ops, func(op TxnOp) bool {
			return op.Service != nil && len(op.Service.Proxy.Code()) > 0
		})
	case *WriteConfigEntry:
		return entry.HasCode(c.Entry.Entry())
	}
	return false
}

// permitCode is the result of a command that brings code into proxies without the permission; nil: it may. The leader
// asks before the command gets into the log, because old entries were applied without asking.
func (a *applier) permitCode(c Command) *Result {
	var err error
	switch c := c.(type) {
	case *Register:
		err = a.permitProxy(c.Node, c.Service)
	case *TxnWrite:
		failed := failing(c.Ops, func(op *TxnOp) error {
			if op.Verb != TxnSet && op.Verb != TxnCAS {
				return nil
			}
			return a.permitProxy(op.ServiceNode, op.Service)
		})
		if len(failed) > 0 {
			return &Result{Txn: &TxnAnswer{Errors: failed}}
		}
	case *WriteConfigEntry:
		if entry.HasCode(c.Entry.Entry()) {
			err = a.by.Need(acl.Mesh, acl.Write, "")
		}
	}
	if err != nil {
		return &Result{Err: err.Error(), Denied: true}
	}
	return nil
}

// permitProxy asks for the permission for an instance.
func (a *applier) permitProxy(node string, s *NodeService) error {
	if s == nil {
		return nil
	}
	service, _ := normalized(&Register{Node: node, Service: s})
	if old, _ := a.service(fold(node), fold(service.ID)); len(service.NewCode(old)) == 0 {
		return nil
	}
	return a.by.Need(acl.Mesh, acl.Write, "")
}

// NewCode lists the code that an instance brings, except for what the instance in its place brings already. Agents
// register their services again and again, and may have done so before that needed a permission.
func (s *NodeService) NewCode(old *NodeService) []string {
	parts := s.Proxy.Code()
	if old == nil || old.Service != s.Service || old.destination() != s.destination() {
		return parts
	}
	known := old.Proxy.Code()
	return slices.DeleteFunc(parts, func(part string) bool { return slices.Contains(known, part) })
}
