package subscribe

import (
	"net/url"

	"concord/agent/api/endpoint"
)

// transferLeader makes another server the leader: the one with the ID in the request, or any.
func transferLeader(c *endpoint.Relayed, r fields) (fields, error) {
	const success = 1
	_, err := c.Endpoint("POST /v1/operator/raft/transfer-leader", "", url.Values{"id": {r.Text(1)}}, nil)
	return fields{}.WithUint(success, 1), err
}
