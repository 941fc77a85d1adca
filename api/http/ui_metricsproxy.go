package httpapi

import (
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"time"

	"concord/transport/network"
)

// MetricsProxy lets the web UI read from a server of metrics, which browsers may not be able to reach.
type MetricsProxy struct {
	BaseURL string // empty: there is none
	// Paths are those that may be read, with the path of BaseURL; empty: all below that.
	Paths   []string
	Headers []ProxyHeader // are sent along, for example to authenticate the agent
}

// ProxyHeader is a header of a request.
type ProxyHeader struct{ Name, Value string }

// metricsTimeout bounds how long the server of metrics may take to begin its answer.
const metricsTimeout = 30 * time.Second

func metricsTransport(n network.Network) *http.Transport {
	return &http.Transport{DialContext: network.Dialer{Network: n}.DialContext, ForceAttemptHTTP2: true,
		ResponseHeaderTimeout: metricsTimeout, MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
}

// metricsProxy passes a request on. The other server gets nothing of the client but its question and what it accepts:
// neither a token, wherever it was, nor a cookie.
func metricsProxy(q *request) (any, error) {
	cfg := &q.s.reloaded.Load().Metrics
	if cfg.BaseURL == "" {
		return nil, notFound("Metrics proxy is not enabled")
	}
	if err := q.agent().SeesAll(q.r.Context()); err != nil { // metrics tell about all of them
		return nil, err
	}
	target, err := url.Parse(cfg.BaseURL)
	if err != nil {
		return nil, err
	}
	target.Path = path.Join("/", target.Path, q.arg)
	question := maps.Clone(q.params)
	delete(question, "token")
	target.RawPath, target.RawQuery = "", question.Encode()
	if len(cfg.Paths) > 0 && !slices.Contains(cfg.Paths, target.Path) || q.arg == "" {
		q.w.Header().Set("X-Consul-Reason", "ui_config.metrics_proxy.path_allowlist does not have this path")
		q.w.WriteHeader(http.StatusForbidden)
		return alreadyAnswered{}, nil
	}
	proxy := httputil.ReverseProxy{Transport: q.s.metrics, Rewrite: func(p *httputil.ProxyRequest) {
		accepted := p.Out.Header["Accept"]
		p.Out.URL, p.Out.Host, p.Out.Header = target, "", http.Header{"Accept": accepted, "User-Agent": {""}}
		for _, h := range cfg.Headers {
			p.Out.Header.Set(h.Name, h.Value)
		}
	}, ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
		q.answerError(&status{http.StatusBadGateway, "the metrics server does not respond: " + err.Error()})
	}}
	proxy.ServeHTTP(q.w, q.r)
	return alreadyAnswered{}, nil
}
