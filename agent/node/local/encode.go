package local

import (
	"encoding/json"
	"maps"
	"time"
)

// body is a service as the HTTP API takes it. Its fields hide those of the definition that have other names there.
type body struct {
	ServiceDefinition
	Checks    []checkBody `json:",omitempty"`
	Connect   *connect    `json:",omitempty"`
	Native    any         `json:",omitempty"`
	SidecarOf any         `json:",omitempty"`
	Token     any         `json:",omitempty"` // the one of the request counts
}

type connect struct {
	Native         bool
	SidecarService *body `json:",omitempty"`
}

type checkBody struct {
	CheckDefinition
	CheckID                                                string
	ID                                                     any `json:",omitempty"`
	TTL, Interval, Timeout, DeregisterCriticalServiceAfter string
	H2PingUseTLS                                           *bool // by default the API takes true
	Token                                                  any   `json:",omitempty"`
}

func newBody(d *ServiceDefinition) *body {
	b := &body{ServiceDefinition: *d}
	for _, c := range d.Checks {
		out := checkBody{CheckDefinition: c, CheckID: c.ID, TTL: text(c.TTL), Interval: text(c.Interval),
			Timeout:                        text(c.Timeout),
			DeregisterCriticalServiceAfter: text(c.DeregisterCriticalServiceAfter)}
		if c.H2PING != "" {
			out.H2PingUseTLS = &c.H2PingUseTLS
		}
		b.Checks = append(b.Checks, out)
	}
	if d.Native || d.Sidecar != nil {
		b.Connect = &connect{Native: d.Native}
	}
	if d.Sidecar != nil {
		b.Connect.SidecarService = newBody(d.Sidecar)
	}
	return b
}

// text is a duration in words; "" for none.
func text(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// Body is the definition as PUT /v1/agent/service/register takes it, without empty fields.
func (d *ServiceDefinition) Body() (map[string]any, error) {
	text, err := json.Marshal(newBody(d))
	if err != nil {
		return nil, err
	}
	var out map[string]any
	err = json.Unmarshal(text, &out)
	checks, _ := out["Checks"].([]any)
	for _, fields := range append(checks, out) {
		maps.DeleteFunc(fields.(map[string]any), func(name string, v any) bool {
			return v == nil || v == "" || v == 0.0 || v == false && name != "H2PingUseTLS"
		})
	}
	return out, err
}
