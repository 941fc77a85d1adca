package endpoint

import (
	"encoding/json"
	"io"
	"strings"

	"concord/agent/internal/telemetry"
)

// readMetrics reports the metrics of this agent, as JSON or in the format of Prometheus.
func readMetrics(q *request) (any, error) {
	r, err := q.agent().Metrics(q.ctx())
	if err != nil {
		return nil, err
	}
	format := telemetry.TextFormat
	if q.Params.Get("format") == "openmetrics" {
		format = telemetry.OpenMetrics
	} else if q.Params.Get("format") != "prometheus" && !strings.Contains(q.Accept, "application/openmetrics-text") {
		return r.Summary(), nil
	}
	if !r.Prometheus() {
		// Consul says so in a header, with status 200 and no body.
		q.addHeader("X-Consul-Reason", "Prometheus is not enabled since its retention time is not positive")
		return nil, nil
	}
	return Download{Type: string(format), Write: func(w io.Writer) error { return r.WritePrometheus(w, format) }}, nil
}

func listCertificates(q *request) (any, error) { return q.agent().Certificates(q.ctx()) }

// followMetrics sends a report at the end of each interval, until the client goes.
func followMetrics(q *request) (any, error) {
	r, err := q.agent().Metrics(q.ctx())
	if err != nil {
		return nil, err
	}
	return Download{Type: TypeJSON, Live: true, Write: func(w io.Writer) error {
		q.sendMetrics(json.NewEncoder(w), r)
		return nil
	}}, nil
}

func (q *request) sendMetrics(to *json.Encoder, r *telemetry.Reporter) {
	for {
		next := r.Next()
		if err := to.Encode(r.Summary()); err != nil {
			return // the client is gone
		}
		select {
		case <-next:
		case <-q.ctx().Done():
			return
		case <-q.api.ctx.Done():
			return
		}
		if _, err := q.agent().Metrics(q.ctx()); err != nil {
			return // the client may not see them any more
		}
	}
}

// timed remembers how long requests to an endpoint take.
func timed(name, path string) *telemetry.Timer {
	return telemetry.NewTimer("api.http", "Time to serve an HTTP request, including the wait of a blocking query.",
		telemetry.Label{Name: "method", Value: name},
		telemetry.Label{Name: "path", Value: strings.ReplaceAll(strings.TrimPrefix(path, "/"), "/", "_")})
}

var (
	sessionRenewals = telemetry.NewTimer("session.renew", "Time to renew a session, for clients of this agent.")
	queryRuns       = telemetry.NewTimer("prepared-query.execute",
		"Time to run a prepared query, for HTTP clients of this agent.")
)
