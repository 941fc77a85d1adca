package catalog

import (
	"bytes"
	"sort"

	"concord/catalog/acl"
	"concord/internal/field"
)

// KVKeysQuery lists the names of keys with a prefix, cut behind the first Separator after it: []string.
type KVKeysQuery struct {
	Prefix, Separator string
	// First asks only whether there is such a key: the list ends after one name, and its index means nothing. Earlier
	// releases answer with the whole list.
	First bool

	viewer
}

func (q *KVKeysQuery) Fields(c *field.Coder) {
	c.String(&q.Prefix)
	c.String(&q.Separator)
	c.Rare()
	c.Bool(&q.First)
}

func (q *KVKeysQuery) topics() []Topic { return []Topic{{Kind: TopicKV, Name: q.Prefix, Prefix: true}} }

func (q *KVKeysQuery) effort() Effort {
	if q.First {
		return Light
	}
	return Heavy
}

func (q *KVKeysQuery) redact(s *redactor, value any) any {
	if s.mayList(q.Prefix); q.rights != nil && q.Separator != "" {
		return value
	}
	return visible(value.([]string), func(name string) bool { return s.read(acl.Key, name) })
}

// AsSeenBy implements Personal. A folder is listed if the client may read a key in it, whatever the rule for the
// folder's own name. So keys must be filtered before they are cut.
func (q KVKeysQuery) AsSeenBy(rights *Rights) Query {
	q.viewer = viewerOfTree(rights, q.Prefix)
	return &q
}

// stepsPerSeek is about how many keys can be read in the time of one seek.
const stepsPerSeek = 16

// run skips the keys that the viewer may not read. It seeks past keys that cannot change the list, so its time depends
// on the number of names, and not on the number of keys behind them.
func (q *KVKeysQuery) run(r *reader) Answer {
	l := keyLister{KVKeysQuery: q, names: []string{}}
	next := key(tableKV, q.Prefix)
	for end := prefixEnd(next); next != nil && bytes.Compare(next, end) < 0; {
		from, useless := next, 0
		next = nil
		r.eachKeyIn(from, end, func(k []byte) bool {
			if l.add(k[1:]) {
				useless = 0
				return !q.First
			}
			if useless++; useless%l.patience(k[1:]) == 0 {
				if n := l.uselessPrefix(string(k[1:])); n < len(k) {
					next = prefixEnd(k[:1+n])
				}
			}
			return next == nil
		})
	}
	if q.First {
		return Answer{Value: l.names, Index: 1}
	}
	return Answer{Value: l.names, Index: r.prefixIndex(q.Prefix), Filtered: l.hidden}
}

// keyLister collects the answer to a KVKeysQuery from keys in ascending order.
type keyLister struct {
	*KVKeysQuery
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
	if !l.listed([]byte(name)) {
		return l.rights.closedPrefix(name, len(l.Prefix))
	}
	least := len(l.folder) // only a hidden key would be news
	return least + sort.Search(len(name)+1-least, func(n int) bool { return l.rights.may.ReadsTree(name[:least+n]) })
}
