package sidecar

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

// options are settings in the Config of a proxy or upstream. People write them in files of several kinds, so a number
// may be a text.
type options map[string]any

// optional returns a setting that is a number; nil: there is none.
func (o options) optional(name string) *int {
	switch v := o[name].(type) {
	case float64:
		return new(int(v))
	case int:
		return &v
	case string:
		if n, err := strconv.Atoi(v); err == nil {
			return &n
		}
	}
	return nil
}

// number returns a setting that is a number; otherwise: what holds without it.
func (o options) number(name string, otherwise int) int { return *cmp.Or(o.optional(name), &otherwise) }

// text returns a setting that is a text.
func (o options) text(name, otherwise string) string {
	if v, ok := o[name].(string); ok && v != "" {
		return v
	}
	return otherwise
}

func (o options) milliseconds(name string, otherwise time.Duration) time.Duration {
	if ms := o.number(name, 0); ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return otherwise
}

// part returns a setting that has settings of its own, under the names of entries or those of registrations.
func (o options) part(name string) options {
	text, err := json.Marshal(o[name])
	if err != nil {
		return nil
	}
	var p map[string]any
	if json.Unmarshal(text, &p) != nil {
		return nil
	}
	for short, long := range map[string]string{"max_connections": "MaxConnections", "max_failures": "MaxFailures",
		"max_pending_requests": "MaxPendingRequests", "max_concurrent_requests": "MaxConcurrentRequests",
		"enforcing_consecutive_5xx": "EnforcingConsecutive5xx", "max_ejection_percent": "MaxEjectionPercent",
		"base_ejection_time": "BaseEjectionTime", "consecutive_5xx": "Consecutive5xx",
		"consecutive_gateway_failure":           "ConsecutiveGatewayFailure",
		"enforcing_consecutive_gateway_failure": "EnforcingConsecutiveGatewayFailure"} {
		if v, ok := p[long]; ok && p[short] == nil {
			p[short] = v
		}
	}
	return p
}

// limits are what the upstream may be asked at once.
func (o options) limits() decide.Limits {
	l := o.part("limits")
	return decide.LimitsOf(&entry.UpstreamLimits{MaxConnections: l.optional("max_connections"),
		MaxPendingRequests: l.optional("max_pending_requests"), MaxConcurrentRequests: l.optional("max_concurrent_requests")})
}

// health says when an instance of the upstream gets no connections for a while.
func (o options) health(b *entry.LoadBalancer) balance.Settings {
	h, s := o.part("passive_health_check"), balance.Usual
	s.Failures = h.number("consecutive_5xx", h.number("max_failures", s.Failures))
	s.Outages = h.number("consecutive_gateway_failure", s.Outages)
	s.EnforcingOutages = h.number("enforcing_consecutive_gateway_failure", s.EnforcingOutages)
	s.Enforcing = h.number("enforcing_consecutive_5xx", s.Enforcing)
	s.MaxGivenUp = h.number("max_ejection_percent", s.MaxGivenUp)
	switch v := h["base_ejection_time"].(type) {
	case float64:
		s.Pause = cmp.Or(time.Duration(v), s.Pause)
	case string:
		if d, err := time.ParseDuration(v); err == nil {
			s.Pause = cmp.Or(d, s.Pause)
		}
	}
	if b == nil {
		return s
	}
	switch b.Policy {
	case "random":
		s.Policy = balance.Random
	case "least_request":
		s.Policy = balance.LeastRequest
		if c := b.LeastRequestConfig; c != nil && c.ChoiceCount > 0 {
			s.Choices = int(c.ChoiceCount)
		}
	case "ring_hash", "maglev":
		s.Policy = balance.Hash
	}
	return s
}
