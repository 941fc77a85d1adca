package entry

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
)

// ServiceSplitter divides the requests for a service.
type ServiceSplitter struct {
	Head
	Splits []Split
}

// Split is a part of the requests, in percent.
type Split struct {
	Weight          float32
	Service         string           `json:",omitempty"`
	ServiceSubset   string           `json:",omitempty"`
	Namespace       string           `json:",omitempty"` // Another value has no effect.
	Partition       string           `json:",omitempty"` // Another value has no effect.
	RequestHeaders  *HeaderModifiers `json:",omitempty"`
	ResponseHeaders *HeaderModifiers `json:",omitempty"`
}

// HeaderModifiers change headers on their way.
type HeaderModifiers struct {
	Add    map[string]string `json:",omitempty"`
	Set    map[string]string `json:",omitempty"`
	Remove []string          `json:",omitempty"`
}

// idle tells whether they change nothing. Nomad sends such ones with every service of an ingress gateway.
func (m *HeaderModifiers) idle() bool { return m == nil || len(m.Add)+len(m.Set)+len(m.Remove) == 0 }

// complete rounds weights to hundredths of a percent, which proxies count in.
func (s *ServiceSplitter) complete() {
	for i := range s.Splits {
		s.Splits[i].Weight = float32(hundredths(s.Splits[i].Weight)) / 100
	}
}

func hundredths(weight float32) int { return int(math.Round(float64(weight) * 100)) }

func (s *ServiceSplitter) check() error {
	if len(s.Splits) == 0 {
		return errors.New("no splits configured")
	}
	type place struct{ service, subset, namespace, partition, headers string }
	seen, sum := map[place]bool{}, 0
	for _, split := range s.Splits {
		headers, err := json.Marshal([]*HeaderModifiers{split.RequestHeaders, split.ResponseHeaders})
		if err != nil {
			return err
		}
		to := place{split.Service, split.ServiceSubset, split.Namespace, split.Partition, string(headers)}
		if to.service == "" {
			to.service = s.Name
		}
		if seen[to] {
			return fmt.Errorf("split destination occurs more than once: service=%q, subset=%q, namespace=%q, partition=%q",
				to.service, to.subset, to.namespace, to.partition)
		}
		seen[to] = true
		sum += hundredths(split.Weight)
	}
	if sum != 100*100 {
		return fmt.Errorf("the sum of all split weights must be 100, not %f", float32(sum)/100)
	}
	return nil
}

func (s *ServiceSplitter) services() (names []string) {
	for _, split := range s.Splits {
		names = append(names, split.Service)
	}
	return others(s.Name, names)
}

// ServiceRouter sends requests for a service where their form says.
type ServiceRouter struct {
	Head
	Routes []Route
}

// Route is a form of requests with their destination. The first one that fits counts.
type Route struct {
	Match       *RouteMatch       `json:",omitempty"`
	Destination *RouteDestination `json:",omitempty"`
}

// RouteMatch is the form of requests.
type RouteMatch struct {
	HTTP *HTTPMatch `json:",omitempty"`
}

// HTTPMatch is that of requests over HTTP.
type HTTPMatch struct {
	PathExact       string       `json:",omitempty"`
	PathPrefix      string       `json:",omitempty"`
	PathRegex       string       `json:",omitempty"`
	CaseInsensitive bool         `json:",omitempty"`
	Header          []HTTPHeader `json:",omitempty"`
	QueryParam      []QueryParam `json:",omitempty"`
	Methods         []string     `json:",omitempty"`
}

// HTTPHeader is the form of a header.
type HTTPHeader struct {
	Name    string
	Present bool   `json:",omitempty"`
	Exact   string `json:",omitempty"`
	Prefix  string `json:",omitempty"`
	Suffix  string `json:",omitempty"`
	Regex   string `json:",omitempty"`
	Invert  bool   `json:",omitempty"`
}

// QueryParam is the form of a parameter.
type QueryParam struct {
	Name    string
	Present bool   `json:",omitempty"`
	Exact   string `json:",omitempty"`
	Regex   string `json:",omitempty"`
}

// RouteDestination says who answers requests, and how.
type RouteDestination struct {
	Service               string           `json:",omitempty"`
	ServiceSubset         string           `json:",omitempty"`
	Namespace             string           `json:",omitempty"` // Another value has no effect.
	Partition             string           `json:",omitempty"` // Another value has no effect.
	PrefixRewrite         string           `json:",omitempty"`
	RequestTimeout        Span             `json:",omitempty"`
	IdleTimeout           Span             `json:",omitempty"`
	NumRetries            uint32           `json:",omitempty"`
	RetryOnConnectFailure bool             `json:",omitempty"`
	RetryOn               []string         `json:",omitempty"`
	RetryOnStatusCodes    []uint32         `json:",omitempty"`
	RequestHeaders        *HeaderModifiers `json:",omitempty"`
	ResponseHeaders       *HeaderModifiers `json:",omitempty"`
}

func (r *ServiceRouter) complete() {
	for _, route := range r.Routes {
		if route.Match != nil && route.Match.HTTP != nil {
			route.Match.HTTP.Methods = upper(route.Match.HTTP.Methods)
		}
	}
}

func (r *ServiceRouter) check() error {
	for i, route := range r.Routes {
		what := fmt.Sprintf("Route[%d]", i)
		var match HTTPMatch
		if route.Match != nil && route.Match.HTTP != nil {
			match = *route.Match.HTTP
		}
		if err := checkPaths(what, what+" ", match.PathExact, match.PathPrefix, match.PathRegex); err != nil {
			return err
		}
		if err := match.check(); err != nil {
			return fmt.Errorf("%s %w", what, err)
		}
		d := route.Destination
		if d == nil {
			continue
		}
		if d.PrefixRewrite != "" && match.PathExact+match.PathPrefix == "" {
			return fmt.Errorf("%s cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix", what)
		}
		if err := checkRetryOn(d.RetryOn); err != nil {
			return fmt.Errorf("%s %w", what, err)
		}
	}
	return nil
}

func (m *HTTPMatch) check() error {
	for i, h := range m.Header {
		if h.Name == "" {
			return fmt.Errorf("Header[%d] missing required Name field", i)
		}
		if count(h.Present, h.Exact != "", h.Prefix != "", h.Suffix != "", h.Regex != "") != 1 {
			return fmt.Errorf("Header[%d] should only contain one of Present, Exact, Prefix, Suffix, or Regex", i)
		}
	}
	for i, p := range m.QueryParam {
		if p.Name == "" {
			return fmt.Errorf("QueryParam[%d] missing required Name field", i)
		}
		if count(p.Present, p.Exact != "", p.Regex != "") != 1 {
			return fmt.Errorf("QueryParam[%d] should only contain one of Present, Exact, or Regex", i)
		}
	}
	for i, method := range m.Methods {
		if slices.Contains(m.Methods[:i], method) {
			return fmt.Errorf("Methods contains %q more than once", method)
		}
	}
	return nil
}

// retryConditions are those of Envoy.
var retryConditions = []string{"5xx", "gateway-error", "reset", "reset-before-request", "connect-failure",
	"envoy-ratelimited", "retriable-4xx", "refused-stream", "cancelled", "deadline-exceeded", "internal",
	"resource-exhausted", "unavailable"}

func checkRetryOn(conditions []string) error {
	for _, c := range conditions {
		if !slices.Contains(retryConditions, c) {
			return fmt.Errorf("contains an invalid retry condition: %q", c)
		}
	}
	return nil
}

func (r *ServiceRouter) services() (names []string) {
	for _, route := range r.Routes {
		if route.Destination != nil {
			names = append(names, route.Destination.Service)
		}
	}
	return others(r.Name, names)
}
