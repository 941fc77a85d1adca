package catalog

import (
	"bytes"
	"sort"

	"concord/acl"
	"concord/internal/field"
)

// KVKeysQuery lists the names of keys with a prefix, cut behind the first Separator after it: []string.
type KVKeysQuery struct{ Prefix, Separator string }

func (q *KVKeysQuery) Fields(c *field.Coder) {
	c.String(&q.Prefix)
	c.String(&q.Separator)
}

func (q *KVKeysQuery) topics() []Topic { return []Topic{{Kind: TopicKV, Name: q.Prefix, Prefix: true}} }
func (*KVKeysQuery) effort() Effort    { return Heavy }

func (q *KVKeysQuery) redact(s *redactor, value any) any {
	s.mayList(q.Prefix)
	return visible(value.([]string), func(name string) bool { return s.read(acl.Key, name) })
}

// AsSeenBy returns the query whose answer only one client may get. A folder is listed if the client may read a key in
// it, whatever the rule for the folder's own name. So keys must be filtered before they are cut.
func (q *KVKeysQuery) AsSeenBy(rights *Rights) Query {
	if rights == nil || rights.may.ReadsTree(q.Prefix) {
		return q
	}
	return readableKeys{q, rights}
}

// readableKeys is a KVKeysQuery over the keys that a client may read. It is in no message.
type readableKeys struct {
	*KVKeysQuery
	rights *Rights
}

func (q readableKeys) run(r *reader) Answer { return q.list(r, q.rights) }

func (q readableKeys) redact(s *redactor, value any) any {
	s.mayList(q.Prefix)
	return value
}

func (q *KVKeysQuery) run(r *reader) Answer { return q.list(r, nil) }

// stepsPerSeek is about how many keys can be read in the time of one seek.
const stepsPerSeek = 16

// list skips the keys that rights do not let a client read; nil: none. It seeks past keys that cannot change the list,
// so its time depends on the number of names, and not on the number of keys behind them.
func (q *KVKeysQuery) list(r *reader, rights *Rights) Answer {
	l := keyLister{KVKeysQuery: q, rights: rights, names: []string{}}
	next := key(tableKV, q.Prefix)
	for end := prefixEnd(next); next != nil && bytes.Compare(next, end) < 0; {
		from, useless := next, 0
		next = nil
		r.scanRange(from, end, func(k, _ []byte) bool {
			if l.add(k[1:]) {
				useless = 0
			} else if useless++; useless%l.patience(k[1:]) == 0 {
				if n := l.uselessPrefix(string(k[1:])); n < len(k) {
					next = prefixEnd(k[:1+n])
				}
			}
			return next == nil
		})
	}
	return Answer{Value: l.names, Index: r.prefixIndex(q.Prefix), Filtered: l.hidden}
}

// keyLister collects the answer to a KVKeysQuery from keys in ascending order.
type keyLister struct {
	*KVKeysQuery
	rights *Rights // nil: all keys may be read
	names  []string
	folder string // the last name that was cut at a separator
	hidden bool   // a key may not be read
}

// listed tells whether the folder of a key is in the list.
func (l *keyLister) listed(name []byte) bool {
	return l.folder != "" && len(name) >= len(l.folder) && string(name[:len(l.folder)]) == l.folder
}

// settled tells whether no key in the folder of this one can change the answer, whatever the rules say of it.
func (l *keyLister) settled(name []byte) bool { return (l.rights == nil || l.hidden) && l.listed(name) }

// add takes the next key, and tells whether the list grew.
func (l *keyLister) add(key []byte) bool {
	if l.settled(key) {
		return false
	}
	name := string(key)
	if l.rights != nil && !l.rights.Allows(acl.Key, acl.Read, name) {
		l.hidden = true
		return false
	}
	if l.listed(key) {
		return false
	}
	name, cut := l.cut(name)
	if cut {
		l.folder = name
	}
	l.names = append(l.names, name)
	return true
}

// patience is after how many useless keys it pays to call uselessPrefix, which may look at every rule.
func (l *keyLister) patience(name []byte) int {
	if l.settled(name) {
		return stepsPerSeek
	}
	return stepsPerSeek + l.rights.may.KeyRules()
}

// uselessPrefix takes a key that did not make the list grow. It returns the length of its shortest prefix under which
// no key can change the answer, and more than the key's length if there is none.
func (l *keyLister) uselessPrefix(name string) int {
	if l.settled([]byte(name)) {
		return len(l.folder)
	}
	least, useless := len(l.Prefix), func(prefix string) bool { return !l.rights.may.ReadsWithin(prefix) }
	if l.listed([]byte(name)) { // only a hidden key would be news
		least, useless = len(l.folder), l.rights.may.ReadsTree
	}
	return least + sort.Search(len(name)+1-least, func(n int) bool { return useless(name[:least+n]) })
}
