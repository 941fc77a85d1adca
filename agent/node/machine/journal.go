package machine

import (
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"concord/catalog"
)

// journal remembers which elements of each list the last commands touched, so that a reader can ask for what has
// changed (catalog/DESIGN.md). It does not remember what was in them. Each server has its own, in memory.
//
// A reader takes a snapshot of the state, and then looks into the journal. Touches are in it before the state has them,
// so it has all that the snapshot shows.
type journal struct {
	// clusterWide tells that a client has used ?since. Nobody else needs those topics, which have half of all touches.
	clusterWide atomic.Bool

	mu    sync.Mutex
	noted uint64 // the index of the last command

	// The books are apart, so that many writes of keys do not push out the services.
	records book // has a chain for each topic that was touched
	keys    book // has one for each prefix that is read by its changes

	followed catalog.Watches // those prefixes
	byID     map[uint64]*chain
	lastID   uint64
}

// book has touches by their topics. It turns whenever half of its size was written, and then forgets those from before
// the previous turn.
type book struct {
	chains  map[catalog.Topic]*chain
	from    uint64 // no touch after this index was forgotten
	turned  uint64 // the index of the last turn
	written int    // bytes since then
}

// chain has all touches of a topic after an index. That may be long before the book's, if the topic was quiet.
type chain struct {
	from    uint64
	touches []catalog.Touch // only appended to or replaced, so that readers can go on without the lock

	id   uint64 // of a prefix
	read bool   // since the last turn
}

const (
	bookSize = 8 << 20 // some 80,000 touches
	// touchSize and chainSize are about the memory of each, without its name.
	touchSize = 64
	chainSize = 160
	// Each write of a key is looked up once for each length of a followed prefix, and a deleted tree visits them all.
	maxFollowedLength = 256
	maxFollowed       = 1 << 14
)

// reset forgets everything, because the state of an index came from elsewhere than its log.
func (j *journal) reset(index uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noted, j.records = index, newBook(index)
	j.forgetKeys()
}

func newBook(index uint64) book {
	return book{chains: map[catalog.Topic]*chain{}, from: index, turned: index}
}

func (j *journal) forgetKeys() {
	j.keys, j.followed, j.byID = newBook(j.noted), catalog.Watches{}, map[uint64]*chain{}
}

// note takes what the command of an index has touched.
func (j *journal) note(index uint64, topics []catalog.Topic, known *catalog.CommandCache) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noted = index
	known.EachTouch(j.clusterWide.Load(), func(t catalog.Topic, before uint64, name string) {
		c := j.records.chains[t]
		if c == nil {
			c = j.records.begin(t, before)
		}
		j.records.add(c, catalog.Touch{Index: index, Name: name})
	})
	for i, t := range topics {
		if !t.OfKeys() {
			continue
		}
		for _, id := range j.followed.Touched(topics[i : i+1]) {
			j.keys.add(j.byID[id], catalog.Touch{Index: index, Name: strings.Clone(t.Name), Tree: t.Kind == catalog.TopicKVTree})
		}
	}
	j.turn(&j.records)
	j.turn(&j.keys)
}

func (b *book) begin(t catalog.Topic, from uint64) *chain {
	c := &chain{from: from}
	t.Name = strings.Clone(t.Name) // it may be part of a long command
	b.chains[t] = c
	b.written += chainSize + len(t.Name)
	return c
}

func (b *book) add(c *chain, t catalog.Touch) {
	if n := len(c.touches); n == 0 || c.touches[n-1] != t {
		c.touches = append(c.touches, t)
		b.written += touchSize + len(t.Name)
	}
}

// after returns the place of the first touch after an index.
func (c *chain) after(index uint64) int {
	return sort.Search(len(c.touches), func(i int) bool { return c.touches[i].Index > index })
}

// turn turns a book if that is due. A prefix that is written but not read is no longer followed.
func (j *journal) turn(b *book) {
	if b.written < bookSize/2 {
		return
	}
	for t, c := range b.chains {
		old := c.after(b.turned)
		switch {
		case old == 0:
		case t.Prefix && !c.read:
			delete(b.chains, t)
			delete(j.byID, c.id)
			j.followed.Remove(c.id)
		case !t.Prefix && old == len(c.touches):
			delete(b.chains, t)
		default:
			c.from, c.touches = c.touches[old-1].Index, slices.Concat(c.touches[old:])
		}
		c.read = false
	}
	b.from, b.turned, b.written = b.turned, j.noted, 0
}

func topicOfPrefix(prefix string) catalog.Topic {
	return catalog.Topic{Kind: catalog.TopicKV, Name: prefix, Prefix: true}
}

// follow notes the touches of a prefix from now on.
func (j *journal) follow(prefix string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(prefix) > maxFollowedLength || j.keys.chains[topicOfPrefix(prefix)] != nil {
		return
	}
	if len(j.byID) >= maxFollowed { // those that are still read begin again, from the state
		j.forgetKeys()
	}
	t := topicOfPrefix(strings.Clone(prefix))
	c := j.keys.begin(t, j.noted)
	j.lastID++
	c.id, j.byID[j.lastID] = j.lastID, c
	j.followed.Add(c.id, []catalog.Topic{t})
}

// wasQuiet learns from a reader that nothing has touched a prefix after one index, up to another.
func (j *journal) wasQuiet(prefix string, after, upTo uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if c := j.keys.chains[topicOfPrefix(prefix)]; c != nil && c.from <= upTo {
		c.from = min(c.from, after)
	}
}

// upTo returns the past of the state at an index.
func (j *journal) upTo(applied uint64) catalog.Past {
	return func(t catalog.Topic, since uint64) ([]catalog.Touch, bool) {
		j.mu.Lock()
		defer j.mu.Unlock()
		b := &j.records
		if t.Prefix {
			b = &j.keys
		}
		c, known := b.chains[t], !t.Prefix && !t.ClusterWide() && since >= b.from
		if c == nil {
			return nil, known
		}
		// A book that begins after the state may be of another one, which a restore is about to put in its place.
		if c.read = true; !known && (since < c.from || applied < b.from) {
			return nil, false
		}
		return c.touches[c.after(since):c.after(applied)], true
	}
}
