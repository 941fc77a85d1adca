package catalog

// A filtered result changes with the client's permissions, so its index covers the token, its roles and their policies
// ("The index of a filtered result" in DESIGN.md).

// isFiltered reports whether a query can be watched, and permissions decide what its result contains. Other results are
// returned whole or refused. They keep the index of their data, which check-and-set and replication rely on. The topics
// of tokens, rights and the history cover changes of ACLs anyway.
func isFiltered(q Query) bool {
	switch q := q.(type) {
	case unread:
		return isFiltered(q.Query)
	case *NearQuery, *SinceQuery:
		return isFiltered(Inner(q))
	case *NodesQuery, *NodeServicesQuery, *AddressQuery, *CoordinatesQuery, *OverviewQuery,
		*ServicesQuery, *InstancesQuery, *ServiceNodesQuery, *HealthServiceQuery, *GatewayServicesQuery, *PeerQuery,
		*NodeChecksQuery, *ServiceChecksQuery, *StateChecksQuery,
		*KVListQuery, *KVKeysQuery, *LocksQuery, *SessionsQuery,
		*PreparedQueries, *FindQuery, *AuthMethodsQuery, *AuthorityConfigQuery:
		return true
	case *ConfigEntriesQuery:
		return !q.One && !q.IndexOfData
	case *IntentionsQuery:
		return q.ID == "" && q.Destination == ""
	case *MeshGatewaysQuery:
		return !q.Whole
	case *ExportedQuery:
		return q.Peer != ""
	}
	return false
}

// rightsIndex returns the index of a client's rights, given the last change of its token, roles and policies.
func (r *reader) rightsIndex(c Client, changed uint64) uint64 {
	if c.Prepared != "" { // the name may have led to another token before
		changed = max(changed, r.topicIndex(Topic{Kind: TopicQueries}))
	}
	if changed <= r.graves(restored).floor { // a restore raises all indexes itself, or keeps Consul's on purpose
		return 0
	}
	return changed
}

// sinceGrantGraves is the format level from which a deleted policy or role leaves a tombstone.
const sinceGrantGraves = SinceReplacements

func topicGrant(table byte, id string) Topic {
	return Topic{Kind: TopicGrant, Name: grantKey(table, id)}
}

// addGrantGrave records when a policy or a role was deleted. The tokens and roles that link to it are not written.
func (a *applier) addGrantGrave(table byte, id string) {
	if a.format >= sinceGrantGraves && !a.unwatched {
		a.addGrave(topicGrant(table, id), a.index)
	}
}

// grantDeletedAt returns the index at which a policy or a role was deleted. Without a tombstone it returns the last
// change of all records of that kind, which is not earlier.
func (r *reader) grantDeletedAt(table byte, id string, all TopicKind) uint64 {
	if grave := lookup(r, indexKey(topicGrant(table, id)), decodeIndex); grave.dead {
		return grave.index
	}
	return r.topicIndex(Topic{Kind: all})
}
