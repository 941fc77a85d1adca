package endpoint

import "concord/agent/wire"

// leader and raftPeers tell what the first server knows that gets the request, even without a leader
// (https://developer.hashicorp.com/consul/api-docs/status).

func readLeader(q *request) (any, error) {
	r, err := q.awaitProcedure(&wire.Peers{})
	if err != nil {
		return nil, err
	}
	for _, s := range r.Servers {
		if s.Leader {
			return s.Address, nil
		}
	}
	return "", nil
}

func listRaftPeers(q *request) (any, error) {
	r, err := q.awaitProcedure(&wire.Peers{})
	if err != nil {
		return nil, err
	}
	addrs := make([]string, 0, len(r.Servers))
	for _, s := range r.Servers {
		addrs = append(addrs, s.Address)
	}
	return addrs, nil
}
