package endpoint

import (
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
)

// MetricsProxy lets the web UI read from a server of metrics, which browsers may not be able to reach.
type MetricsProxy struct {
	BaseURL string // empty: there is none
	// Paths are those that may be read, with the path of BaseURL; empty: all below that.
	Paths   []string
	Headers []Header // are sent along, for example to authenticate the agent
}

// metricsProxy passes a request on. The other server gets nothing of the client but its query and what it accepts:
// neither a token, wherever it was, nor a cookie.
func metricsProxy(q *request) (any, error) {
	cfg := q.api.metrics.Load()
	if cfg.BaseURL == "" {
		return nil, notFound("Metrics proxy is not enabled")
	}
	if err := q.agent().SeesAll(q.ctx()); err != nil { // metrics tell about all of them
		return nil, err
	}
	target, err := url.Parse(cfg.BaseURL)
	if err != nil {
		return nil, err
	}
	target.Path = path.Join("/", target.Path, q.Arg)
	query := maps.Clone(q.Params)
	delete(query, "token")
	target.RawPath, target.RawQuery = "", query.Encode()
	if len(cfg.Paths) > 0 && !slices.Contains(cfg.Paths, target.Path) || q.Arg == "" {
		q.addHeader("X-Consul-Reason", "ui_config.metrics_proxy.path_allowlist does not have this path")
		return q.onlyStatus(http.StatusForbidden)
	}
	return Forward{URL: target, Headers: cfg.Headers}, nil
}
