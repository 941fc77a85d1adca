package catalog

import (
	"slices"
	"strings"
)

// Topic names something that can be watched, such as a service or a KV prefix. Changes touch topics, and queries watch
// them.
type Topic struct {
	Kind TopicKind
	Name string // in lower case, except for KV
	// Prefix stands for everything whose name begins with Name. Only watched KV topics have it.
	Prefix bool
}

// TopicKind is the table a topic belongs to.
type TopicKind uint8

const (
	TopicNodes         TopicKind = iota + 1 // all nodes
	TopicNode                               // one node, by name or ID, with its services
	TopicServices                           // the list of service names and tags; stored states have it, but no query waits on it
	TopicService                            // instances of one service, with their nodes
	TopicChecks                             // all checks; with a Name, those in that state
	TopicKV                                 // a key, or a prefix
	TopicKVTree                             // touched only: a whole prefix was deleted
	TopicAutopilot                          // the autopilot configuration
	TopicInstances                          // all instances of all services; with a Name, those in the mesh
	TopicNodeChecks                         // the checks of one node
	TopicServiceChecks                      // the checks of a service's instances
	TopicServiceHealth                      // the checks of the nodes that a service's instances are on
	TopicCoordinates                        // the coordinates of all nodes
	TopicCoordinate                         // the coordinate of one node
	TopicSessions                           // all sessions
	TopicSession                            // one session
	TopicNodeSessions                       // the sessions on one node
	TopicLockDelays                         // all keys that cannot be locked yet
	TopicMesh                               // the instances that serve one service in the mesh, with their checks
	TopicKeyTTLs                            // all keys that end after a time
	TopicQueries                            // all prepared queries
	TopicTokens                             // all ACL tokens
	TopicToken                              // one token, by the Fingerprint of its secret
	TopicPolicies                           // all ACL policies
	TopicRoles                              // all ACL roles
	TopicAuthMethods                        // all ACL auth methods
	TopicBindingRules                       // all ACL binding rules
	TopicAuthority                          // the authority that signs certificates, with its configuration
	TopicRoots                              // the certificates that services trust
	TopicConfigEntries                      // all configuration entries; with a Name, those of that kind
	TopicConfigEntry                        // one, by "kind/name"
	TopicPeerings                           // the connections to other clusters
	TopicImported                           // what another cluster shows, or one service of it
	TopicLocks                              // which keys sessions lock
	TopicHistory                            // the records of the history; it has no index of its own
	TopicHistoryConfig                      // whether the history is on
	TopicGrant                              // a deleted ACL policy or role; it has only a tombstone, and no watchers
	TopicKeyFloor                           // graves of keys were forgotten, which may raise the index of any prefix; it has no record
	topicKinds
)

// AllKeys is watched by those who wait for a change of any key.
var AllKeys = Topic{Kind: TopicKV, Prefix: true}

// OfKeys tells whether a touched topic is about keys.
func (t Topic) OfKeys() bool { return t.Kind == TopicKV || t.Kind == TopicKVTree }

// NoKeys tells whether a query lists keys, and found none.
func NoKeys(q Query, a *Answer) bool {
	switch q.(type) {
	case *KVListQuery:
		list, whole := a.Value.([]*DirEntry)
		return whole && len(list) == 0
	case *KVKeysQuery:
		list, whole := a.Value.([]string)
		return whole && len(list) == 0
	}
	return false
}

// Watches is the index from topics to their watchers. Its zero value is empty and ready for use.
type Watches struct {
	byTopic map[Topic]map[uint64]struct{}
	byID    map[uint64][]Topic
	// prefixes counts the watched prefixes by their length. So a key is looked up once per length, however many prefixes
	// are watched.
	prefixes map[int]int
	// kinds counts the watched topics by their kind. Mostly nobody watches the kinds that are written most.
	kinds [topicKinds]int32
}

// Add makes id a watcher of topics, besides those that it already watches.
func (w *Watches) Add(id uint64, topics []Topic) {
	if w.byTopic == nil {
		w.byTopic = make(map[Topic]map[uint64]struct{})
		w.byID = make(map[uint64][]Topic)
		w.prefixes = make(map[int]int)
	}
	for _, t := range topics {
		ids := w.byTopic[t]
		if ids == nil {
			ids = make(map[uint64]struct{}, 1)
			w.byTopic[t] = ids
			w.kinds[t.Kind]++
			if t.Prefix {
				w.prefixes[len(t.Name)]++
			}
		}
		if _, again := ids[id]; !again {
			ids[id] = struct{}{}
			w.byID[id] = append(w.byID[id], t)
		}
	}
}

// Remove ends everything that id watches.
func (w *Watches) Remove(id uint64) {
	for _, t := range w.byID[id] {
		ids := w.byTopic[t]
		delete(ids, id)
		if len(ids) > 0 {
			continue
		}
		delete(w.byTopic, t)
		w.kinds[t.Kind]--
		if t.Prefix {
			if w.prefixes[len(t.Name)]--; w.prefixes[len(t.Name)] == 0 {
				delete(w.prefixes, len(t.Name))
			}
		}
	}
	delete(w.byID, id)
}

// Len is the number of watchers.
func (w *Watches) Len() int { return len(w.byID) }

// Touched returns the watchers of the touched topics, each once, in ascending order.
func (w *Watches) Touched(topics []Topic) []uint64 {
	if len(w.byID) == 0 {
		return nil
	}
	var ids []uint64
	for _, t := range topics {
		switch t.Kind {
		case TopicKV:
			ids = w.appendIDs(ids, t)
			for length := range w.prefixes {
				if length <= len(t.Name) {
					ids = w.appendIDs(ids, Topic{Kind: TopicKV, Name: t.Name[:length], Prefix: true})
				}
			}
		case TopicKVTree:
			ids = w.appendTree(ids, t.Name)
		default:
			ids = w.appendIDs(ids, t)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// appendTree appends the watchers that a deleted tree concerns: those of keys and prefixes in it, and of prefixes that
// contain it. It visits all topics, because trees are seldom deleted.
func (w *Watches) appendTree(ids []uint64, tree string) []uint64 {
	for t := range w.byTopic {
		if t.Kind != TopicKV {
			continue
		}
		if strings.HasPrefix(t.Name, tree) || t.Prefix && strings.HasPrefix(tree, t.Name) {
			ids = w.appendIDs(ids, t)
		}
	}
	return ids
}

// appendIDs appends the watchers of exactly this topic, in no order.
func (w *Watches) appendIDs(ids []uint64, t Topic) []uint64 {
	if w.kinds[t.Kind] == 0 {
		return ids
	}
	for id := range w.byTopic[t] {
		ids = append(ids, id)
	}
	return ids
}
