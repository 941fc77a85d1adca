package catalog

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"concord/acl"
	"concord/internal/field"
)

// SinceQuery asks for a list, or for what has changed in it since an index: *Changes. node/machine knows the past. Run
// does not, so it answers with the whole list.
type SinceQuery struct {
	Query Query  // for the list
	Since uint64 // the index of the state that the client knows; 0: it knows none
}

func (q *SinceQuery) Fields(c *field.Coder) {
	c.Uint64(&q.Since)
	if c.Record((*listQuery)(q)); c.Reading() && q.Query == nil {
		c.Fail("a query is missing")
	}
}

// listQuery is the query for the list. It cannot be a SinceQuery itself.
type listQuery SinceQuery

func (q *listQuery) Fields(c *field.Coder) { describe(c, &innerQueries, &q.Query) }

// Inner is the query that another one contains, or the query itself.
func Inner(q Query) Query {
	switch q := q.(type) {
	case *NearQuery:
		return q.Query
	case *SinceQuery:
		return q.Query
	}
	return q
}

func (q *SinceQuery) topics() []Topic { return q.Query.topics() }
func (*SinceQuery) effort() Effort    { return Heavy }

func (q *SinceQuery) run(r *reader) Answer {
	answer := q.Query.run(r)
	return Answer{Value: &Changes{Changed: answer.Value}, Index: answer.Index, Filtered: answer.Filtered}
}

// AsSeenBy implements Personal. The changes of folders are found from all keys, and redacted by the folders' names.
func (q SinceQuery) AsSeenBy(rights *Rights) Query {
	if keys, ok := q.Query.(*KVKeysQuery); !ok || keys.Separator == "" {
		q.Query = AsSeenBy(rights, q.Query)
	}
	return &q
}

// Changes are what a client has to do to its copy of a list. First it drops what was removed, and then it takes over
// what changed. Changes may name what the client never had, and may come twice: the outcome is the same.
type Changes struct {
	Since   uint64 // as in the query; 0: Changed is the whole list, because that past is forgotten
	Changed any    // elements as in the list, in its order
	Removed []Removed
}

func (s *Changes) Fields(c *field.Coder) {
	c.Uint64(&s.Since)
	if kind, ok := innerAnswers.choose(c, s.Changed); ok {
		kind.fields(c, &s.Changed)
	}
	field.List(c, &s.Removed, field.Value)
}

func (s *Changes) weight() int {
	if list := reflect.ValueOf(s.Changed); list.Kind() == reflect.Slice {
		return list.Len() + len(s.Removed)
	}
	return 1
}

// Removed names an element that a list does not have any more.
type Removed struct {
	Key       string `json:",omitempty"`
	Prefix    string `json:",omitempty"` // all keys that begin so
	Node      string `json:",omitempty"`
	ServiceID string `json:",omitempty"`
	CheckID   string `json:",omitempty"`
	// Service is the service of an instance or a check, for its permission.
	Service string `json:"-"`
}

func (r *Removed) Fields(c *field.Coder) {
	c.String(&r.Key)
	c.String(&r.Prefix)
	c.String(&r.Node)
	c.String(&r.ServiceID)
	c.String(&r.CheckID)
	c.String(&r.Service)
}

// nameOf names an element of a list.
func nameOf(element any) Removed {
	switch e := element.(type) {
	case *DirEntry:
		return Removed{Key: e.Key}
	case string:
		return Removed{Key: e}
	case *Node:
		return Removed{Node: e.Node}
	case *ServiceNode:
		return Removed{Node: e.Node, ServiceID: e.ServiceID, Service: e.ServiceName}
	case *CheckServiceNode:
		return Removed{Node: e.Node.Node, ServiceID: e.Service.ID, Service: e.Service.Service}
	case *HealthCheck:
		return Removed{Node: e.Node, CheckID: e.CheckID, Service: e.ServiceName}
	}
	return Removed{}
}

// Choose returns the changes of a list that has only some of the elements. choose returns those of a list. Others share
// the changes, so it leaves them as they are.
func (s *Changes) Choose(choose func(list any) any) *Changes {
	chosen := &Changes{Since: s.Since, Changed: choose(s.Changed), Removed: s.Removed}
	if s.Since == 0 {
		return chosen
	}
	kept, all := map[Removed]bool{}, reflect.ValueOf(chosen.Changed)
	for i := range all.Len() {
		kept[nameOf(all.Index(i).Interface())] = true
	}
	chosen.Removed = append([]Removed{}, s.Removed...)
	all = reflect.ValueOf(s.Changed)
	for i := range all.Len() {
		if name := nameOf(all.Index(i).Interface()); !kept[name] {
			chosen.Removed = append(chosen.Removed, name)
		}
	}
	return chosen
}

// redact drops what the client may not see. It hears of a removal only if it could see what was removed.
func (q *SinceQuery) redact(s *redactor, value any) any {
	all := value.(*Changes)
	seen := &Changes{Since: all.Since, Changed: q.Query.redact(s, all.Changed)}
	seen.Removed = visible(all.Removed, func(r Removed) bool {
		may := func(kind acl.Resource, name string) bool { return name == "" || s.Allows(kind, acl.Read, name) }
		return may(acl.Key, r.Key) && (r.Prefix == "" || s.may.ReadsWithin(r.Prefix)) && may(acl.Node, r.Node) &&
			may(acl.Service, r.Service)
	})
	return seen
}

// Since answers a query for changes from the past, which has all that was touched after the query's index. ok is false
// if the client needs the whole list. whole is the answer to q.Query, which may not be newer than the view. Keys need
// none: what it takes to find their changes does not depend on how many keys there are.
func Since(view View, q *SinceQuery, whole Answer, past iter.Seq[Touch]) (answer Answer, ok bool, err error) {
	r := &reader{view: view}
	answer = whole
	var changes *Changes
	switch of := q.Query.(type) {
	case *KVListQuery:
		changes, answer.Index, answer.Filtered = r.entriesSince(of, past)
	case *KVKeysQuery:
		changes, answer.Index = r.namesSince(of, past)
	default:
		changes = r.recordsSince(of, whole.Value, past)
	}
	if r.err != nil {
		return Answer{}, false, fmt.Errorf("catalog: find changes for %T: %w", q.Query, r.err)
	}
	if changes == nil {
		return Answer{}, false, nil
	}
	changes.Since, answer.Value, answer.Copies = q.Since, changes, nil
	answer.Index = max(answer.Index, q.Since) // the list may have changed earlier: then the client knows
	return answer, true, nil
}

// touchedKeys are the keys of a list that were written or deleted.
type touchedKeys struct {
	names map[string]bool
	trees map[string]bool // deleted as a whole
	index uint64          // of the last touch
}

// keysSince returns nil if the whole list was deleted.
func keysSince(prefix string, past iter.Seq[Touch]) *touchedKeys {
	t := &touchedKeys{names: map[string]bool{}, trees: map[string]bool{}}
	for touch := range past {
		name := string(touch.Key[1:])
		switch {
		case touch.Tree && strings.HasPrefix(prefix, name):
			return nil
		case !strings.HasPrefix(name, prefix):
			continue
		case touch.Tree:
			t.trees[name] = true
		default:
			t.names[name] = true
		}
		t.index = touch.Index
	}
	return t
}

func (r *reader) entriesSince(q *KVListQuery, past iter.Seq[Touch]) (_ *Changes, index uint64, hidden bool) {
	t := keysSince(q.Prefix, past)
	if t == nil {
		return nil, 0, false
	}
	changes, list := &Changes{Removed: []Removed{}}, []*DirEntry{}
	for _, tree := range slices.Sorted(maps.Keys(t.trees)) {
		changes.Removed = append(changes.Removed, Removed{Prefix: tree})
	}
	for _, name := range slices.Sorted(maps.Keys(t.names)) {
		if !q.reads(acl.Key, name) {
			hidden = hidden || r.hasKey(name)
			continue
		}
		if e, ok := r.entry(name); ok {
			list = append(list, &e)
			continue
		}
		changes.Removed = append(changes.Removed, Removed{Key: name})
	}
	changes.Changed = list
	return changes, t.index, hidden
}

// namesSince does the same for names that end at a separator. Such a name is there while any key begins so.
func (r *reader) namesSince(q *KVKeysQuery, past iter.Seq[Touch]) (*Changes, uint64) {
	t := keysSince(q.Prefix, past)
	if t == nil {
		return nil, 0
	}
	changes, list := &Changes{Removed: []Removed{}}, []string{}
	names := map[string]bool{} // true: it ends at a separator
	for tree := range t.trees {
		if name, cut := q.cut(tree); cut {
			names[name] = true
		}
	}
	for _, tree := range slices.Sorted(maps.Keys(t.trees)) {
		if _, cut := q.cut(tree); !cut {
			changes.Removed = append(changes.Removed, Removed{Prefix: tree})
		}
	}
	for key := range t.names {
		name, cut := q.cut(key)
		names[name] = cut
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		there := names[name] && r.exists(key(tableKV, name))
		if !names[name] {
			_, there = r.get(key(tableKV, name))
		}
		if there {
			list = append(list, name)
			continue
		}
		changes.Removed = append(changes.Removed, Removed{Key: name})
	}
	changes.Changed = list
	return changes, t.index
}

// cut returns a key as the list has it, and whether that ends at a separator.
func (q *KVKeysQuery) cut(key string) (name string, cut bool) {
	if q.Separator == "" {
		return key, false
	}
	i := strings.Index(key[len(q.Prefix):], q.Separator)
	if i < 0 {
		return key, false
	}
	return key[:len(q.Prefix)+i+len(q.Separator)], true
}
