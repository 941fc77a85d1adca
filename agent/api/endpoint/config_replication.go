package endpoint

import (
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog/acl"
)

// configReplication is the status of a secondary datacenter's replication of config entries.
type configReplication struct {
	SourceDatacenter string    // the primary datacenter; empty if nothing is replicated
	ReplicatedIndex  uint64    // index in the primary datacenter up to which config entries are replicated
	LastSuccess      time.Time // when replication last succeeded under this leader
	LastError        time.Time // when replication last failed under this leader
	LastErrorMessage string    // why replication last failed
	LostCluster      string    `json:",omitempty"` // former cluster of the primary datacenter whose records are kept
}

func readConfigReplication(q *request) (any, error) {
	if q.api.cfg.ACLs {
		if err := q.need(acl.Operator, acl.Read); err != nil {
			return nil, err
		}
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.ReplicationStatus{}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	r := resp.Reply.ConfigReplication
	if r == nil {
		return configReplication{}, nil
	}
	return configReplication{r.Source, r.Index, secondOf(r.Succeeded), secondOf(r.Failed), r.Error, r.Lost}, nil
}
