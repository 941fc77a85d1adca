package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// state is what a read returned last. It never changes, so streams share it.
type state struct {
	version uint64 // of the response: it grows when the response is another one
	index   uint64 // X-Consul-Index
	applied uint64 // the response has all changes up to this index of its datacenter; 0: it says nothing about that
	asked   uint64 // the response was read for a client that has all changes up to this index
	status  int
	err     string // why there is no response; empty: there is one
	body    []byte // JSON without line feeds
	page    bool   // of a log: the client has to get it
	more    bool   // the next page is ready
}

// same tells whether two states tell a client the same.
func (s *state) same(as *state) bool {
	return !s.page && s.status == as.status && s.err == as.err && bytes.Equal(s.body, as.body)
}

// progress is what the client of a stream has of its reads. When it comes back, its Last-Event-ID tells so. Then it
// gets what it lacks: perhaps something twice, but nothing older than it has, and never too little.
type progress struct {
	view  string // names the reads and what the client may see: if that has changed, nothing can be left out
	reads []clientHas
	dcs   []reach
}

// clientHas is what the client has of one read.
type clientHas struct {
	dc      int    // in progress.dcs; -1: the responses have no index that tells what the client has
	version uint64 // of the state that it got last; 0: none in this stream
	upTo    uint64 // it has all changes up to this index of the datacenter
}

// reach is what the client has of a datacenter: of all reads everything up to least, and of some up to newest.
type reach struct {
	name          string
	least, newest uint64
	before        uint64 // newest when the stream began: no response may be older
	log           bool   // it is no datacenter, but one read of the history
}

// add adds a read of a datacenter, or one whose responses have no index (""). The client has everything up to an index.
func (p *progress) add(datacenter string, upTo uint64) {
	if datacenter == "" {
		p.reads = append(p.reads, clientHas{dc: -1})
		return
	}
	at := slices.IndexFunc(p.dcs, func(r reach) bool { return r.name == datacenter })
	if at < 0 {
		at = len(p.dcs)
		p.dcs = append(p.dcs, reach{name: datacenter})
	}
	d := &p.dcs[at]
	d.newest = max(d.newest, upTo)
	d.before = d.newest
	p.reads = append(p.reads, clientHas{dc: at, upTo: upTo})
}

// wants is the index of the datacenter that the first response to a read must show.
func (p *progress) wants(read int) uint64 {
	if dc := p.reads[read].dc; dc >= 0 {
		return p.dcs[dc].before
	}
	return 0
}

// viewOf names reads and what their client may see.
func viewOf(all []namedRead, permissions string) string {
	h := fnv.New64a()
	for i := range all {
		fmt.Fprintf(h, "%q %q ", all[i].name, all[i].url)
	}
	fmt.Fprintf(h, "%q", permissions)
	return strconv.FormatUint(h.Sum64(), 36)
}

// news tells whether the client lacks a state of a read. If so, it gets that next.
func (p *progress) news(read int, s *state) bool {
	r := &p.reads[read]
	if r.dc < 0 {
		lacks := s.version != r.version
		r.version = s.version
		return lacks
	}
	d := &p.dcs[r.dc]
	lacks := s.version != r.version
	if d.log {
		if r.version = s.version; s.page {
			r.upTo, d.newest = s.index, s.index
		}
		return lacks
	}
	if r.version == 0 && s.err == "" {
		if s.applied < d.before && s.asked < d.before {
			return false // the client may have a newer one, so the feed asks again
		}
		// A response that is older even now is that of another cluster, or of a server that lags behind.
		lacks = r.upTo == 0 || s.index > r.upTo || s.applied < r.upTo
	}
	r.version, r.upTo = s.version, s.applied
	if d.newest = max(d.newest, s.applied); lacks {
		d.least = min(d.least, s.applied) // after an error the client has nothing
	}
	return lacks
}

// deliver sends what the client lacks of the present states, of which nil is none. A client can lose its connection
// between two events. So only the ID of the last one says that it has them all.
func (p *progress) deliver(now func(read int) *state,
	send func(read int, s *state, id string) error) (sent bool, err error) {
	var last *state
	read := 0
	for i := range p.reads {
		s := now(i)
		if s == nil || !p.news(i, s) {
			continue
		}
		if last != nil {
			if err := send(read, last, p.id()); err != nil {
				return true, err
			}
		}
		last, read = s, i
	}
	if last == nil {
		return false, nil
	}
	p.measure()
	return true, send(read, last, p.id())
}

// measure finds up to where the client has everything.
func (p *progress) measure() {
	for i := range p.dcs {
		p.dcs[i].least = math.MaxUint64
	}
	for i := range p.reads {
		if r := &p.reads[i]; r.dc >= 0 {
			p.dcs[r.dc].least = min(p.dcs[r.dc].least, r.upTo)
		}
	}
}

// id names the progress. It is made for each client at each change, so it does without fmt, which needs a larger stack.
func (p *progress) id() string {
	b := append(make([]byte, 0, 64), p.view...)
	for i := range p.dcs {
		d := &p.dcs[i]
		b = append(append(append(b, ','), d.name...), '=')
		b = strconv.AppendUint(b, d.least, 10)
		b = strconv.AppendUint(append(b, '-'), d.newest, 10)
	}
	return string(b)
}

// resume takes over the progress that an ID names. Of an ID of other reads, or of a client that may see something else,
// it only learns how new responses must be.
func (p *progress) resume(id string) {
	view, rest, _ := strings.Cut(id, ",")
	for part := range strings.SplitSeq(rest, ",") {
		name, reached, _ := strings.Cut(part, "=")
		least, newest, _ := strings.Cut(reached, "-")
		at := slices.IndexFunc(p.dcs, func(d reach) bool { return d.name == name })
		if at < 0 {
			continue
		}
		d := &p.dcs[at]
		upTo, _ := strconv.ParseUint(newest, 10, 64) // 0 if it is no number: the client has nothing
		d.newest = max(d.newest, upTo)
		d.before = d.newest
		if view == p.view || d.log {
			d.least, _ = strconv.ParseUint(least, 10, 64)
		}
		for i := range p.reads {
			if r := &p.reads[i]; r.dc == at {
				r.upTo = max(r.upTo, d.least)
			}
		}
	}
}

// appendEvent appends an event up to its body.
func appendEvent(to []byte, id string, name []byte, s *state) []byte {
	if id != "" {
		to = append(append(append(to, "id: "...), id...), '\n')
	}
	to = append(append(to, `data: {"Name":`...), name...)
	to = strconv.AppendUint(append(to, `,"Index":`...), s.index, 10)
	if s.status != http.StatusOK {
		to = strconv.AppendInt(append(to, `,"Status":`...), int64(s.status), 10)
	}
	if s.err != "" {
		text, _ := json.Marshal(s.err) // a text can always be encoded
		to = append(append(to, `,"Error":`...), text...)
	}
	return append(to, `,"Body":`...)
}

// endOfEvent follows on the body.
const endOfEvent = "}\n\n"
