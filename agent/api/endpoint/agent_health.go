package endpoint

import (
	"encoding/json"
	"net/http"
	"strings"

	"concord/agent/node/local"
	"concord/catalog"
)

// serviceHealth is a service with the results of the agent's checks (/v1/agent/health/service).
type serviceHealth struct {
	AggregatedStatus string
	Service          *agentService
	Checks           []healthCheck
}

// healthCheck is a check as these endpoints show it. As in Consul, its Type is empty, and absent tags are null.
type healthCheck struct {
	Node, CheckID, Name, Status, Notes, Output string
	ServiceID, ServiceName                     string
	ServiceTags                                []string
	Type                                       string
	Definition                                 json.RawMessage
	ExposedPort, CreateIndex, ModifyIndex      int
}

// noDefinition stands for the definition of a check, which is not shown. It has the fields that clients look for.
var noDefinition = json.RawMessage(`{"Body":"","DeregisterCriticalServiceAfter":"0s","GRPC":"","GRPCUseTLS":false,` +
	`"HTTP":"","Header":null,"Interval":"0s","Method":"","OSService":"","TCP":"","TCPUseTLS":false,"TLSServerName":"",` +
	`"TLSSkipVerify":false,"Timeout":"0s","UDP":""}`)

func newHealthCheck(c *catalog.HealthCheck) healthCheck {
	out := healthCheck{Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status, Notes: c.Notes,
		Output:    c.Output,
		ServiceID: c.ServiceID, ServiceName: c.ServiceName, Definition: noDefinition}
	if len(c.ServiceTags) > 0 {
		out.ServiceTags = c.ServiceTags
	}
	return out
}

// severity orders states from best to worst; healthStatus has the HTTP status for each.
var (
	severity = map[string]int{catalog.HealthPassing: 0, catalog.HealthWarning: 1, catalog.HealthCritical: 2,
		local.KindMaintenance: 3}

	healthStatus = map[string]int{catalog.HealthPassing: http.StatusOK,
		catalog.HealthWarning:  http.StatusTooManyRequests,
		catalog.HealthCritical: http.StatusServiceUnavailable, local.KindMaintenance: http.StatusServiceUnavailable}
)

func worse(a, b string) string {
	if severity[b] > severity[a] {
		return b
	}
	return a
}

// serviceHealths describes local services, and returns the worst state among them.
func (q *request) serviceHealths(services []local.Service) (out []serviceHealth, worst string, err error) {
	worst = catalog.HealthPassing
	for i := range services {
		checks, err := q.agent().ChecksOf(q.ctx(), &services[i])
		if err != nil {
			return nil, "", err
		}
		h := serviceHealth{AggregatedStatus: catalog.HealthPassing, Service: q.local(&services[i].Service),
			Checks: []healthCheck{}}
		for j := range checks {
			c := &checks[j].Check
			h.Checks = append(h.Checks, newHealthCheck(c))
			state := c.Status
			if c.Type == local.KindMaintenance {
				state = local.KindMaintenance
			}
			h.AggregatedStatus = worse(h.AggregatedStatus, state)
		}
		worst = worse(worst, h.AggregatedStatus)
		out = append(out, h)
	}
	return out, worst, nil
}

// healthResponse responds with a state as HTTP status. If the request asks for text, the body is only the reason.
func (q *request) healthResponse(code int, reason string, body any) (any, error) {
	q.addHeader("X-Consul-Reason", reason)
	if q.Params.Get("format") == "text" || strings.HasPrefix(q.Accept, "text/plain") {
		body = Raw{Type: "text/plain", Bytes: []byte(reason)}
	}
	q.result.Status = code
	return body, nil
}

func agentHealthByID(q *request) (any, error) {
	if q.Arg == "" {
		return nil, &userError{"Missing serviceID"}
	}
	s, err := q.agent().Service(q.ctx(), q.Arg)
	if err != nil {
		return nil, err
	}
	if s == nil {
		none := serviceHealth{AggregatedStatus: catalog.HealthCritical}
		return q.healthResponse(http.StatusNotFound, "ServiceId "+q.Arg+" not found", none)
	}
	found, worst, err := q.serviceHealths([]local.Service{*s})
	if err != nil {
		return nil, err
	}
	return q.healthResponse(healthStatus[worst], worst, found[0])
}

func agentHealthByName(q *request) (any, error) {
	if q.Arg == "" {
		return nil, &userError{"Missing service Name"}
	}
	services, err := q.agent().Instances(q.ctx(), q.Arg)
	if err != nil {
		return nil, err
	}
	found, worst, err := q.serviceHealths(services)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return q.healthResponse(http.StatusNotFound, "ServiceName "+q.Arg+" Not Found", []serviceHealth{})
	}
	return q.healthResponse(healthStatus[worst], worst, found)
}
