package catalog

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// ConfigEntry is a configuration entry (/v1/config). Package entry has the kinds.
type ConfigEntry struct {
	Kind string
	Name string
	Text string // JSON (entry.Text)
	RaftIndex
	// Status is what the servers have found out about the entry, as JSON. A write of the entry leaves it as it is.
	Status string
	// KeptHash is the hash that an archive had for the entry, until its next change; 0: none. No command has it.
	KeptHash uint64
}

func (e *ConfigEntry) Fields(c *field.Coder) {
	(*writtenEntry)(e).Fields(c)
	c.Rare()
	c.Uint64(&e.KeptHash)
}

// writtenEntry is an entry in a command.
type writtenEntry ConfigEntry

func inCommand(c *field.Coder, e *ConfigEntry) { c.Record((*writtenEntry)(e)) }

func (e *writtenEntry) Fields(c *field.Coder) {
	c.String(&e.Kind)
	c.String(&e.Name)
	c.String(&e.Text)
	e.indexes(c)
	c.Rare()
	c.String(&e.Status)
}

// NewConfigEntry folds an entry.
func NewConfigEntry(e entry.Entry) (*ConfigEntry, error) {
	text, err := entry.Text(e)
	return &ConfigEntry{Kind: e.ID().Kind, Name: entry.Name(e), Text: text}, err
}

// Entry returns the fields; nil if a later release has written something else.
func (e *ConfigEntry) Entry() entry.Entry {
	fields, err := entry.Read(e.Kind, e.Text)
	if err != nil {
		return nil
	}
	if e.Status != "" && json.Unmarshal([]byte(`{"Status":`+e.Status+`}`), fields) != nil {
		return nil
	}
	h := fields.ID()
	h.CreateIndex, h.ModifyIndex, h.Hash = e.CreateIndex, e.ModifyIndex, e.hash()
	return fields
}

// hash is a number by which clients see that something has changed.
func (e *ConfigEntry) hash() uint64 {
	if e.KeptHash != 0 {
		return e.KeptHash
	}
	sum := fnv.New64a()
	sum.Write([]byte(e.Text))
	return sum.Sum64()
}

// KeepHash makes a restored entry show the hash that its clients know. Consul computes it in another way.
func (e *ConfigEntry) KeepHash(hash uint64) {
	if hash != e.hash() {
		e.KeptHash = hash
	}
}

// MarshalJSON adds the indexes and the hash to the text.
func (e *ConfigEntry) MarshalJSON() ([]byte, error) {
	fields, ends := strings.CutSuffix(entry.Shown(e.Text), "}")
	if !ends || !json.Valid([]byte(e.Text)) {
		return []byte("null"), nil // another release wrote something else
	}
	out := append(make([]byte, 0, len(fields)+len(e.Status)+96), fields...)
	if e.Status != "" {
		out = append(append(out, `,"Status":`...), e.Status...)
	}
	out = strconv.AppendUint(append(out, `,"Hash":`...), e.hash(), 10)
	out = strconv.AppendUint(append(out, `,"CreateIndex":`...), e.CreateIndex, 10)
	out = strconv.AppendUint(append(out, `,"ModifyIndex":`...), e.ModifyIndex, 10)
	return append(out, '}'), nil
}

func (e *ConfigEntry) key() []byte { return entryKey(e.Kind, e.Name) }

func entryKey(kind, name string) []byte {
	return key(tableConfigEntries, esc(kind), strings.ToLower(name))
}

func topicEntry(kind, name string) Topic {
	return Topic{Kind: TopicConfigEntry, Name: kind + "/" + strings.ToLower(name)}
}

// WriteConfigEntry creates or replaces a configuration entry.
type WriteConfigEntry struct {
	Entry ConfigEntry
	// CAS makes the command conditional: it has an effect only if the entry still has the ModifyIndex of this one. 0 means
	// that there is none.
	CAS bool
	// Recent tells that the entry has fields that servers of earlier releases would drop (entry.Recent).
	Recent bool
	// AnyBehindTCP lets a service that an ingress gateway offers over TCP change its protocol. Servers of earlier
	// releases refuse that, so only a command that was refused for this reason has it.
	AnyBehindTCP bool
}

func (w *WriteConfigEntry) Fields(c *field.Coder) {
	inCommand(c, &w.Entry)
	c.Bool(&w.CAS)
	c.Since(sinceGatewayFields)
	c.Bool(&w.Recent)
	needsSince(c, sinceConsul2, w.Entry.since() == sinceConsul2)
	c.Since(sinceRouting)
	c.Bool(&w.AnyBehindTCP)
	needsSince(c, sinceRequestLimit, w.Entry.since() == sinceRequestLimit)
	needsSince(c, SinceHistory, w.Entry.since() == SinceHistory)
}

// since is the number that a server must know to have the entry; 0: none. Earlier releases would deny every client to
// write or delete it.
func (e *ConfigEntry) since() uint8 { return sinceKind[e.Kind] }

var sinceKind = map[string]uint8{entry.KindRateLimit: sinceConsul2, entry.KindRequestLimit: sinceRequestLimit,
	entry.KindHistory: SinceHistory}

// maxConfigEntry bounds the text of an entry in bytes.
const maxConfigEntry = 512 << 10

var errConfigEntry = fmt.Errorf("a config entry needs a kind, a name and JSON of at most %d bytes", maxConfigEntry)

// CheckSize refuses an entry that is too large to store, so that a caller can spare it costlier checks.
func (e *ConfigEntry) CheckSize() error {
	if len(e.Text) > maxConfigEntry {
		return errConfigEntry
	}
	return nil
}

func (w *WriteConfigEntry) validate() error { return w.Entry.validate() }

func (e *ConfigEntry) validate() error {
	if e.Kind == "" || e.Name == "" || len(e.Text) > maxConfigEntry || !strings.HasPrefix(e.Text, "{") ||
		!json.Valid([]byte(e.Text)) {
		return errConfigEntry
	}
	return nil
}

// prepare fills in what the client left out. Rules about the entry alone are only here, so later releases may add some.
func (w *WriteConfigEntry) prepare() error {
	fields, err := entry.Read(w.Entry.Kind, w.Entry.Text)
	if err != nil {
		return err
	}
	if err := entry.Finish(fields); err != nil {
		return err
	}
	if err := checkMethods(fields); err != nil {
		return err
	}
	done, err := NewConfigEntry(fields)
	if err != nil {
		return err
	}
	done.RaftIndex = w.Entry.RaftIndex
	w.Entry, w.Recent = *done, entry.Recent(fields)
	return nil
}

func (w *WriteConfigEntry) home() Home { return homeOfEntry(w.Entry.Kind) }

// homeOfEntry gives each datacenter its own exports, because it has its own peers, and its own history. All other
// entries are replicated.
func homeOfEntry(kind string) Home {
	if kind == kindExported || kind == entry.KindHistory {
		return HomeHere
	}
	return HomePrimary
}

func (w *WriteConfigEntry) apply(a *applier) Result {
	e := w.Entry
	old := a.configEntry(e.Kind, e.Name)
	if w.CAS && lastChange(old) != e.ModifyIndex {
		return Result{}
	}
	if err := a.checkEntry(old, &e, w.AnyBehindTCP); err != nil {
		return Result{Err: err.Error()}
	}
	a.putConfigEntry(&e, old)
	return Result{OK: true}
}

func lastChange(e *ConfigEntry) uint64 {
	if e == nil {
		return 0
	}
	return e.ModifyIndex
}

func (a *applier) putConfigEntry(e, old *ConfigEntry) {
	e.RaftIndex = a.now()
	if old != nil {
		e.CreateIndex, e.KeptHash = old.CreateIndex, 0
		if e.Status == "" {
			e.Status = old.Status
		}
		if sameBody(encode(e), encode((*writtenEntry)(old))) {
			return
		}
		a.unlinkEntry(old)
	}
	a.noteEntry(old, e)
	a.setRecord(e.key(), e)
	for _, service := range entry.Services(e.Entry()) {
		a.set(entryUserKey(service, e), e.key())
	}
	a.updateAddresses(old, e)
	a.touchEntry(e)
}

func (a *applier) touchEntry(e *ConfigEntry) {
	a.touch(Topic{Kind: TopicConfigEntries})
	a.touch(Topic{Kind: TopicConfigEntries, Name: e.Kind})
	a.touch(topicEntry(e.Kind, e.Name))
}

// entryUserKey is where the table of users says that an entry sends connections to a service.
func entryUserKey(service string, e *ConfigEntry) []byte {
	return key(tableEntryUsers, fold(service), esc(e.Kind), strings.ToLower(e.Name))
}

func (a *applier) unlinkEntry(e *ConfigEntry) {
	for _, service := range entry.Services(e.Entry()) {
		a.delete(entryUserKey(service, e))
	}
}

func (e *ConfigEntry) restore(a *applier) (refusal string) {
	if err := e.validate(); err != nil {
		return err.Error()
	}
	a.putConfigEntry(e, nil)
	return ""
}

// DeleteConfigEntry removes a configuration entry, if it is there.
type DeleteConfigEntry struct {
	Kind, Name string
	CAS        bool // it must have this ModifyIndex
	Index      uint64

	AnyBehindTCP bool // as in WriteConfigEntry
}

func (d *DeleteConfigEntry) Fields(c *field.Coder) {
	c.String(&d.Kind)
	c.String(&d.Name)
	c.Bool(&d.CAS)
	c.Uint64(&d.Index)
	c.Since(sinceRouting)
	c.Bool(&d.AnyBehindTCP)
}

func (*DeleteConfigEntry) validate() error { return nil }

func (d *DeleteConfigEntry) prepare() error {
	k, err := entry.Find(d.Kind)
	if err == nil && k.Only != "" && !k.Nameless {
		err = k.CheckName(d.Name)
	}
	return err
}

func (d *DeleteConfigEntry) home() Home { return homeOfEntry(d.Kind) }

func (d *DeleteConfigEntry) apply(a *applier) Result {
	old := a.configEntry(d.Kind, d.Name)
	if d.CAS && (old == nil || old.ModifyIndex != d.Index) {
		return Result{}
	}
	if old == nil {
		return Result{OK: true}
	}
	if err := a.checkEntry(old, nil, d.AnyBehindTCP); err != nil {
		return Result{Err: err.Error()}
	}
	a.deleteConfigEntry(old)
	return Result{OK: true}
}

func (a *applier) deleteConfigEntry(e *ConfigEntry) {
	a.unlinkEntry(e)
	a.noteEntry(e, nil)
	a.delete(e.key())
	a.touchEntry(e)
	a.retire(topicEntry(e.Kind, e.Name))
	a.updateAddresses(e, nil)
}

// checkEntry tells why other entries forbid a change.
func (a *applier) checkEntry(old, now *ConfigEntry, anyBehindTCP bool) error {
	var was, is entry.Entry
	s := &entryState{reader: &a.reader, read: map[string]entry.Entry{}}
	if old != nil {
		was = old.Entry()
		s.read[string(old.key())] = nil
	}
	if now != nil {
		is = now.Entry()
		s.read[string(now.key())] = is
		s.changed = now
	}
	if was == nil && is == nil { // of a later release, which has checked it
		return nil
	}
	return entry.Check(s, was, is, anyBehindTCP)
}

// entryState is the entry.State of a catalog with one change.
type entryState struct {
	*reader
	read    map[string]entry.Entry
	changed *ConfigEntry
}

func (s *entryState) Entry(kind, name string) entry.Entry {
	k := string(entryKey(kind, name))
	e, known := s.read[k]
	if !known {
		if found := s.configEntry(kind, name); found != nil {
			e = found.Entry()
		}
		s.read[k] = e
	}
	return e
}

// All lists the entries of a kind.
func (s *entryState) All(kind string) (list []entry.Entry) {
	var names []string
	for _, e := range s.configEntries(kind) {
		names = append(names, e.Name)
	}
	if s.changed != nil && s.changed.Kind == kind {
		names = append(names, s.changed.Name)
	}
	for i, name := range names {
		same := func(other string) bool { return strings.EqualFold(other, name) }
		if e := s.Entry(kind, name); e != nil && !slices.ContainsFunc(names[:i], same) {
			list = append(list, e)
		}
	}
	return list
}

// Users are the services whose entries send connections to a service.
func (s *entryState) Users(service string) (names []string) {
	s.scan(key(tableEntryUsers, fold(service)), func(_, primary []byte) bool {
		_, name, _ := cut(string(primary[1:]))
		names = append(names, name)
		return true
	})
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *reader) configEntry(kind, name string) *ConfigEntry {
	return find[ConfigEntry](r, entryKey(kind, name))
}

// configEntries are those of a kind by name; "": of all kinds.
func (r *reader) configEntries(kind string) []*ConfigEntry {
	prefix := key(tableConfigEntries)
	if kind != "" {
		prefix = entryKey(kind, "")
	}
	return allRecords[ConfigEntry](r, prefix)
}

// ConfigEntriesQuery lists configuration entries by kind and name: []*ConfigEntry. With a Kind it is those of that
// kind, and if One is set, the one of that Name at most.
type ConfigEntriesQuery struct {
	Kind, Name string
	One        bool
	// IndexOfData keeps the client's permissions out of the index, for a caller that does not use the filtered list.
	IndexOfData bool
	// Destinations asks only for the service-defaults that have a Destination.
	Destinations bool
}

func (q *ConfigEntriesQuery) Fields(c *field.Coder) {
	c.String(&q.Kind)
	c.String(&q.Name)
	c.Bool(&q.One)
	c.Rare()
	c.Bool(&q.IndexOfData)
	c.Rare()
	c.Bool(&q.Destinations)
}

func (q *ConfigEntriesQuery) topics() []Topic {
	if q.One {
		return []Topic{topicEntry(q.Kind, q.Name)}
	}
	return []Topic{{Kind: TopicConfigEntries, Name: q.Kind}}
}

func (*ConfigEntriesQuery) effort() Effort { return Kept }

func (q *ConfigEntriesQuery) redact(s *redactor, v any) any {
	list := v.([]*ConfigEntry)
	if k, err := entry.Find(q.Kind); q.One && err == nil && k.Read != "" {
		if s.needs(q.Kind, list...) {
			return v
		}
		var given []string
		for _, e := range list {
			given = append(given, entrySubject(k.Read, e.Name))
		}
		return s.demandNamed(v, k.Read, acl.Read, entrySubject(k.Read, q.Name), given...)
	}
	return visible(list, func(e *ConfigEntry) bool {
		k, err := entry.Find(e.Kind)
		return err == nil && (k.Read == "" || s.needs(e.Kind, e) || s.read(k.Read, entrySubject(k.Read, e.Name)))
	})
}

// needs tells whether a client may write a service that cannot do without the entries. So it reads them without the
// permission for their kind. Any sidecar may have to check tokens, and an API gateway has to know its routes.
func (s *redactor) needs(kind string, list ...*ConfigEntry) bool {
	if kind == "jwt-provider" {
		return s.NeedAny(acl.Service, acl.Write) == nil
	}
	return slices.ContainsFunc(list, func(e *ConfigEntry) bool {
		return slices.ContainsFunc(entry.Gateways(e.Entry()), func(gateway string) bool {
			return s.Allows(acl.Service, acl.Write, gateway)
		})
	})
}

func (q *ConfigEntriesQuery) run(r *reader) Answer {
	if !q.One {
		list := r.configEntries(q.Kind)
		if q.Destinations {
			list = slices.DeleteFunc(list, func(e *ConfigEntry) bool {
				d, ok := e.Entry().(*entry.ServiceDefaults)
				return !ok || d.Destination == nil
			})
		}
		return r.answer(q, list)
	}
	list := []*ConfigEntry{}
	if e := r.configEntry(q.Kind, q.Name); e != nil {
		list = append(list, e)
	}
	return r.answer(q, list)
}
