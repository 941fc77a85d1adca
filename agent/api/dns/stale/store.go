// Package stale keeps the catalog reads behind a client agent's DNS answers, and repeats them while no server responds
// (RFC 8767). It also lets equal reads share a request. DESIGN.md explains it.
package stale

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/wire"
	"concord/catalog"
)

// Bounds of the stored answers, in bytes. An answer is proven once a question got records with its help. Anybody can
// cause any number of unproven ones, so they evict only each other.
const (
	maxProven   = 16 << 20
	maxUnproven = 4 << 20
	entrySize   = 320 // beside its keys and its data
)

// Servers answer requests.
type Servers interface {
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// Options say whose answers a store has.
type Options struct {
	// Path is the file; empty: there is none.
	Path string
	// Default is the limit that Unset stands for, until SetDefault.
	Default time.Duration
	// Datacenter is the agent's.
	Datacenter string
	// Token returns the secret that requests are made with. It is called for each request.
	Token func() string
	// Cluster returns the ID of the agent's cluster and the last epoch seen of it; false: the agent has stopped.
	Cluster func() (id string, epoch catalog.Epoch, ok bool)
	Log     hclog.Logger
}

// Store has the last answers. It is safe for concurrent use.
type Store struct {
	opts    Options
	changed chan struct{} // the file is out of date
	stop    func()

	mu               sync.Mutex
	setting, usual   time.Duration // which decide on the limit
	limit            time.Duration // of an answer's age; 0: none is stored
	token, cluster   string        // that the answers are for
	datacenters      map[string]*datacenter
	proven, unproven shelf
	serving          map[string]bool // the datacenters whose answers are being repeated
	flights          map[flightKey]*flight
	waiting          int // for flights of others
	timer            responseTimer
	revocations      int // how often the file was removed because answers were taken back
}

// datacenter has the answers of one. The agent's own is named "", and is always there. Others exist while they have
// answers.
type datacenter struct {
	entries map[string]*entry
	epoch   catalog.Epoch
	silent  time.Time // when a request last had no response; zero: one has had a response since
}

// entry is the last answer to a read.
type entry struct {
	place
	untagged  string // the key of the same read without its tag; empty: it has none
	data      []byte // an encoded wire.Response, which never changes; nil: there is no answer to repeat
	signature uint64
	index     uint64    // of the answer; 0: unknown
	confirmed time.Time // zero: never
	ends      time.Time // when the token that got the answer expires; zero: never
	shelf     *shelf
	element   *list.Element
}

// place names an entry.
type place struct{ dc, key string }

func (e *entry) size() int { return entrySize + len(e.dc) + len(e.key) + len(e.untagged) + len(e.data) }

// age is by the clock that gives more: the wall clock may go back, and the monotonic one stops while a host sleeps.
func (e *entry) age(now time.Time) time.Duration {
	return max(now.Sub(e.confirmed), now.Round(0).Sub(e.confirmed))
}

// lasts tells whether the entry may still be repeated.
func (e *entry) lasts(limit time.Duration, now time.Time) bool {
	return e.age(now) < limit && (e.ends.IsZero() || now.Before(e.ends))
}

// shelf has entries, the most recently confirmed first.
type shelf struct {
	list.List
	size, most int
}

// Unset in place of a limit stands for the default.
const Unset time.Duration = -1

// Open reads the file, and keeps it up to date until Close. Answers are repeated until they are as old as limit.
func Open(opts Options, limit time.Duration) *Store {
	s := &Store{opts: opts, changed: make(chan struct{}, 1), setting: limit, usual: opts.Default, token: opts.Token(),
		proven: shelf{most: maxProven}, unproven: shelf{most: maxUnproven},
		datacenters: map[string]*datacenter{"": {entries: map[string]*entry{}}}, serving: map[string]bool{},
		flights: map[flightKey]*flight{}}
	s.applyLimit()
	s.cluster, _, _ = opts.Cluster()
	s.stop = s.openFile()
	return s
}

// Close writes the file for the last time. A failure is only logged, since the agent can do without the file.
func (s *Store) Close() error {
	s.stop()
	return nil
}

// Reload sets the limit, and notices a changed token. A limit of 0 drops all answers.
func (s *Store) Reload(limit time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setting = limit
	s.applyLimit()
	s.checkToken()
}

// SetDefault sets the limit that Unset stands for.
func (s *Store) SetDefault(limit time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usual = limit
	s.applyLimit()
}

func (s *Store) applyLimit() {
	if s.limit = s.setting; s.limit == Unset {
		s.limit = s.usual
	}
	if s.limit == 0 {
		s.drop("")
	}
}

// checkToken forgets the answers and the requests of another token.
func (s *Store) checkToken() {
	if token := s.opts.Token(); token != s.token {
		s.token, s.flights = token, map[flightKey]*flight{}
		s.drop("")
	}
}

// lockChecked locks the store once it has only answers for the present token and cluster. It waits for the agent's
// event loop, so fresh answers do without it.
func (s *Store) lockChecked() {
	id, epoch, ok := s.opts.Cluster()
	s.mu.Lock()
	if s.checkToken(); !ok {
		return
	}
	if s.cluster != "" && s.cluster != id {
		s.drop("")
	}
	if s.cluster = id; epoch.Known() {
		s.noteEpoch("", epoch)
	}
}

// noteEpoch drops the answers from before a restore or a rebuild.
func (s *Store) noteEpoch(dc string, epoch catalog.Epoch) {
	if d := s.datacenters[dc]; d != nil && (!d.epoch.Known() || epoch.Replaces(d.epoch)) {
		if d.epoch.Known() {
			s.drop(dc)
		}
		d.epoch = epoch
	}
}

// drop forgets the answers of a datacenter. The others depend on the agent's own.
func (s *Store) drop(dc string) {
	had := s.proven.Len()
	for name, d := range s.datacenters {
		if dc == "" || dc == name {
			for _, e := range d.entries {
				s.remove(e)
			}
		}
	}
	if s.proven.Len() < had {
		s.revokeFile()
	}
	s.endServing(dc)
}

func (s *Store) find(p place) *entry {
	if d := s.datacenters[p.dc]; d != nil {
		return d.entries[p.key]
	}
	return nil
}

// add returns a new entry, which the caller must shelve.
func (s *Store) add(p place, untagged string, epoch catalog.Epoch) *entry {
	d := s.datacenters[p.dc]
	if d == nil {
		d = &datacenter{entries: map[string]*entry{}, epoch: epoch}
		s.datacenters[p.dc] = d
	}
	e := &entry{place: p, untagged: untagged}
	d.entries[p.key] = e
	return e
}

func (s *Store) remove(e *entry) {
	s.unshelve(e)
	d := s.datacenters[e.dc]
	if delete(d.entries, e.key); len(d.entries) == 0 && e.dc != "" {
		delete(s.datacenters, e.dc)
	}
}

func (s *Store) unshelve(e *entry) {
	if e.shelf == nil {
		return
	}
	s.touch(e.shelf)
	e.shelf.Remove(e.element)
	e.shelf.size -= e.size()
	e.shelf = nil
}

// shelve gives an entry its data and the first place on a shelf, and evicts what no longer fits.
func (s *Store) shelve(e *entry, data []byte, on *shelf) {
	s.unshelve(e)
	if e.data = data; e.size() > maxUnproven {
		e.data = nil
	}
	e.shelf, e.element = on, on.PushFront(e)
	on.size += e.size()
	s.touch(on)
	s.keepUntagged(e)
	for on.size > on.most {
		s.remove(on.Back().Value.(*entry))
	}
}

// keepUntagged lets the answer about a whole service outlast a proven one about its tag, which it overrules if it is
// newer. If there is none yet, an empty entry holds its place.
func (s *Store) keepUntagged(e *entry) {
	if e.untagged == "" || e.shelf != &s.proven {
		return
	}
	switch whole := s.find(place{e.dc, e.untagged}); {
	case whole == nil:
		s.shelve(s.add(place{e.dc, e.untagged}, "", catalog.Epoch{}), nil, &s.proven)
	case whole.shelf != &s.proven:
		s.shelve(whole, whole.data, &s.proven)
	default:
		s.proven.MoveToFront(whole.element)
	}
}

// touch has the file written soon, if the shelf is the one that it holds.
func (s *Store) touch(changed *shelf) {
	if changed == &s.proven {
		select {
		case s.changed <- struct{}{}:
		default:
		}
	}
}

// keep stores a server's answer.
func (s *Store) keep(r *read, resp *wire.Response, now time.Time) {
	a := resp.Answer
	if a == nil {
		a = &catalog.Answer{}
	} else {
		s.noteEpoch(r.dc, a.Epoch)
	}
	e, on := s.find(r.place), &s.unproven
	if e == nil {
		e = s.add(r.place, r.untagged(), a.Epoch)
	} else {
		on = e.shelf
	}
	data := e.data
	if signature := signatureOf(resp); signature == 0 || signature != e.signature {
		if e.signature, data = signature, encode(r, resp); on == &s.proven && s.hides(e, a, data) {
			s.revokeFile()
			s.touch(on)
		}
	}
	e.index, e.confirmed, e.ends = a.Index, now.Add(-resp.LastContact), a.Ends
	if e.shelf == nil || string(data) != string(e.data) {
		s.shelve(e, data, on)
		return
	}
	on.MoveToFront(e.element)
	s.keepUntagged(e)
}

// hides tells whether ACLs may have taken something from an entry with an answer, whose encoding is data. They do not
// refuse such a read. Servers say that they have filtered it, except to the anonymous token, for which a loss counts if
// no change of the catalog explains it, or if nothing is left.
func (s *Store) hides(e *entry, a *catalog.Answer, data []byte) bool {
	if e.confirmed.IsZero() { // it holds the place for answers about tags
		return a.Filtered || s.token == "" && len(subjects(a.Value)) == 0
	}
	unexplained := a.Filtered || a.IndexFromACLs || e.index == 0 || a.Index == e.index
	if e.data == nil || string(data) == string(e.data) || !unexplained && s.token != "" {
		return false
	}
	now := subjects(a.Value)
	old, err := wire.DecodeResponse(e.data)
	if err != nil || old.Answer == nil || !unexplained && len(now) > 0 {
		return false
	}
	for subject := range subjects(old.Answer.Value) {
		if !now[subject] {
			return true
		}
	}
	return false
}

// forget drops the answer to a read. The entry stays, to overrule those about tags.
func (s *Store) forget(r *read, now time.Time) {
	if e := s.find(r.place); e != nil {
		if e.signature, e.confirmed = 0, now; e.data != nil {
			s.shelve(e, nil, e.shelf)
		}
	}
}

// last is the entry whose answer may be repeated for a read; nil: there is none. It is the read's own, e, or for a tag
// the service's.
func (s *Store) last(r *read, e *entry, now time.Time) *entry {
	var untagged string
	if e != nil {
		untagged = e.untagged
	} else if s.limit > 0 {
		untagged = r.untagged()
	}
	if untagged != "" {
		if whole := s.find(place{r.dc, untagged}); whole != nil && (e == nil || !whole.confirmed.Before(e.confirmed)) {
			e = whole
		}
	}
	if e == nil || e.data == nil || !e.lasts(s.limit, now) {
		return nil
	}
	return e
}

// beginServing logs the first repeated answer of an outage.
func (s *Store) beginServing(dc string) {
	if !s.serving[dc] && !s.serving[""] {
		s.serving[dc] = true
		s.opts.Log.Warn("dns: no server responds, serving stale answers", "datacenter", s.nameOf(dc),
			"stale_if_error", s.limit)
	}
}

func (s *Store) endServing(dc string) {
	if s.serving[dc] {
		delete(s.serving, dc)
		s.opts.Log.Info("dns: stopped serving stale answers", "datacenter", s.nameOf(dc))
	}
}

func (s *Store) nameOf(dc string) string {
	if dc == "" {
		return s.opts.Datacenter
	}
	return dc
}
