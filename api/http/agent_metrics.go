package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzhttp"

	"concord/catalog"
	"concord/internal/telemetry"
)

// readMetrics reports the metrics of this agent, as JSON or in the format of Prometheus.
func readMetrics(q *request) (any, error) {
	r, err := q.agent().Metrics(q.r.Context())
	if err != nil {
		return nil, err
	}
	format := telemetry.TextFormat
	if q.params.Get("format") == "openmetrics" {
		format = telemetry.OpenMetrics
	} else if q.params.Get("format") != "prometheus" && !strings.Contains(q.r.Header.Get("Accept"),
		"application/openmetrics-text") {
		return r.Summary(), nil
	}
	if !r.Prometheus() {
		// Consul says so in a header, with status 200 and no body.
		q.w.Header().Set("X-Consul-Reason", "Prometheus is not enabled since its retention time is not positive")
		return nil, nil
	}
	q.w.Header().Set("Content-Type", string(format))
	return alreadyAnswered{}, r.WritePrometheus(q.w, format)
}

func listCertificates(q *request) (any, error) { return q.agent().Certificates(q.r.Context()) }

// followMetrics sends a report at the end of each interval, until the client goes.
func followMetrics(q *request) (any, error) {
	r, err := q.agent().Metrics(q.r.Context())
	if err != nil {
		return nil, err
	}
	q.w.Header()["Content-Type"] = typeJSON
	q.w.Header().Set(gzhttp.HeaderNoCompression, "")
	to := json.NewEncoder(flushingWriter{q.w, http.NewResponseController(q.w)})
	for {
		next := r.Next()
		if err := to.Encode(r.Summary()); err != nil {
			return alreadyAnswered{}, nil // the client is gone
		}
		select {
		case <-next:
		case <-q.r.Context().Done():
			return alreadyAnswered{}, nil
		case <-q.s.ctx.Done():
			return alreadyAnswered{}, nil
		}
		if _, err := q.agent().Metrics(q.r.Context()); err != nil {
			return alreadyAnswered{}, nil // the client may not see them any more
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
	kvWrites     = telemetry.NewTimer("kvs.apply", "Time to write a key, for clients of this agent.")
	transactions = telemetry.NewTimer("txn.apply",
		"Time to apply a transaction that writes, for clients of this agent.")
	registrations   = telemetry.NewTimer("catalog.register", "Time to register in the catalog, for clients of this agent.")
	deregistrations = telemetry.NewTimer("catalog.deregister",
		"Time to deregister in the catalog, for clients of this agent.")
	sessionRenewals = telemetry.NewTimer("session.renew", "Time to renew a session, for clients of this agent.")
	queryRuns       = telemetry.NewTimer("prepared-query.execute",
		"Time to run a prepared query, for HTTP clients of this agent.")
	cacheHits   = telemetry.NewCounter("cache.hit", "Reads with ?cached that the agent's cache served.")
	cacheMisses = telemetry.NewCounter("cache.miss",
		"Reads with ?cached that missed the cache and were sent to the servers.")
	sessionWrites = telemetry.NewTimer("session.apply",
		"Time to create or destroy a session, for clients of this agent.")
)

// writeTimer is the metric about a command; nil: there is none.
func writeTimer(c catalog.Command) *telemetry.Timer {
	switch c.(type) {
	case *catalog.KVWrite:
		return kvWrites
	case *catalog.TxnWrite:
		return transactions
	case *catalog.Register:
		return registrations
	case *catalog.Deregister:
		return deregistrations
	case *catalog.CreateSession, *catalog.DestroySession:
		return sessionWrites
	}
	return nil
}
