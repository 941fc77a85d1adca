package dnsapi

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"concord/catalog"
	"concord/wire"
)

// Clients that ask the same within a moment get the same answers, if the state that these were made from is still the
// present one. To look at the state costs a fraction of putting an answer together.

const (
	recentAge  = time.Second // an SOA record has the time
	recentSize = 8 << 20     // bytes of all answers
	// maxOrders bounds the answers to one question. Otherwise those for a large service would never be complete.
	maxOrders = 64
	sliceSize = 24 // bytes, of a place for an answer
	idSize    = 2  // bytes, of the ID at the start of a message
)

// recent has the answers of the last moments.
type recent struct {
	mu      sync.RWMutex
	began   time.Time
	size    int
	answers map[string]*told // by the question without its ID
}

// told are the answers to one question.
type told struct {
	read  *wire.Request // found what they say
	state []byte        // the mark of what it found
	// orders are answers in which different instances come first. They are used once none is missing, so that
	// clients spread evenly over the instances.
	orders  [][]byte
	missing int
}

// find returns one of the answers to a question, nil if there are too few.
func (r *recent) find(question []byte, now time.Time) (*told, []byte) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	t := r.answers[string(question)]
	if t == nil || t.missing > 0 || now.Sub(r.began) > recentAge {
		return nil, nil
	}
	return t, t.orders[rand.IntN(len(t.orders))]
}

func (r *recent) keep(question []byte, q *query, state, answer []byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.began) > recentAge || r.size > recentSize {
		r.began, r.size, r.answers = now, 0, map[string]*told{}
	}
	t, orders := r.answers[string(question)], min(max(q.among, 1), maxOrders)
	if t == nil || !bytes.Equal(t.state, state) || len(t.orders) != orders {
		t = &told{read: q.source, state: state, orders: make([][]byte, orders), missing: orders}
		r.answers[string(question)] = t
		r.size += len(question) + orders*sliceSize
	}
	if i := q.first % orders; t.orders[i] == nil {
		t.orders[i] = answer
		t.missing--
		r.size += len(answer)
	}
}

var marks atomic.Uint64

// mark names an answer of the catalog as long as that is the present one; nil: it has no name. If a client may not see
// all of it, that is another answer.
func mark(a *catalog.Answer) []byte {
	if a == nil || a.Copies == nil {
		return nil
	}
	return a.Copies.Of(a.Value, "dns", func() []byte { return binary.LittleEndian.AppendUint64(nil, marks.Add(1)) })
}

// again appends to b the answer to a question, if there is a recent one that still holds. Otherwise it returns nil.
func (d *datagrams) again(b, question []byte, from net.Addr) []byte {
	s := d.s
	if len(question) < idSize {
		return nil
	}
	now := time.Now()
	t, answer := s.recent.find(question[idSize:], now)
	if t == nil {
		return nil
	}
	if a, ok := from.(*net.UDPAddr); ok && !a.IP.Equal(d.ip) {
		d.ip, d.client = a.IP, a.AddrPort().Addr().Unmap().String()
	}
	d.read = *t.read
	d.read.Origin.Address = d.client
	resp := s.backend.Quick(&d.read)
	if resp != nil && resp.Limited() {
		return appendRefusal(b, question)
	}
	if resp == nil || resp.Code != wire.OK || s.cfg.Load().tooOld(resp) || !bytes.Equal(mark(resp.Answer), t.state) {
		return nil
	}
	nameQueries.Add(time.Since(now))
	return append(append(b, question[:idSize]...), answer[idSize:]...)
}

// appendRefusal appends the answer REFUSED to a well-formed question. It is the question with other flags.
func appendRefusal(b, question []byte) []byte {
	const isResponse = 0x80
	flags := len(b) + idSize
	b = append(b, question...)
	b[flags], b[flags+1] = b[flags]|isResponse, dns.RcodeRefused
	return b
}

// remember keeps an answer if nothing but one read of the catalog decided on it, beside the question.
func (s *Server) remember(q *query, answer []byte) {
	if o := q.req.IsEdns0(); q.reads != 1 || q.left != maxLinks || q.source == nil || o != nil && len(o.Option) > 0 {
		return
	}
	state := mark(q.found)
	question, err := q.req.Pack()
	if state != nil && err == nil {
		s.recent.keep(question[idSize:], q, state, answer, time.Now())
	}
}

// datagrams reads questions, and answers those itself whose answer is at hand. The others go to the library, which
// starts a goroutine for each.
type datagrams struct {
	dns.Reader
	s              *Server
	buffer, answer []byte
	// These are of the last question, and save allocations for the next.
	read   wire.Request
	ip     net.IP
	client string
}

// ReadPacketConn is for sockets that are not the operating system's. Each question goes to the library.
func (d *datagrams) ReadPacketConn(conn net.PacketConn, _ time.Duration) ([]byte, net.Addr, error) {
	n, from, err := conn.ReadFrom(d.buffer)
	return bytes.Clone(d.buffer[:n]), from, err
}

// ReadUDP returns the next question without an answer. It has no deadline: the library ends it when the server closes.
func (d *datagrams) ReadUDP(conn *net.UDPConn, _ time.Duration) ([]byte, *dns.SessionUDP, error) {
	for {
		n, from, err := dns.ReadFromSessionUDP(conn, d.buffer)
		if err != nil {
			return nil, nil, err
		}
		var answer []byte
		if !d.s.log.IsDebug() { // the log is to have each question
			answer = d.again(d.answer[:0], d.buffer[:n], from.RemoteAddr())
		}
		if answer == nil {
			return bytes.Clone(d.buffer[:n]), from, nil
		}
		d.answer = answer
		if _, err := dns.WriteToSessionUDP(conn, answer, from); err != nil {
			d.s.log.Debug("dns: failed to respond", "client", from.RemoteAddr().String(), "error", err)
		}
	}
}
