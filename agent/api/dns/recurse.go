package dnsapi

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

var (
	errBusy       = errors.New("too many queries are waiting for recursors")
	errAllRefused = errors.New("no recursor serves this name")
)

// recurse passes a name outside our domain to the recursors.
func (q *query) recurse() {
	if len(q.cfg.Recursors) == 0 {
		q.m.Rcode = dns.RcodeRefused
		return
	}
	resp, err := q.exchange(q.network(), q.name, q.kind, q.req.IsEdns0())
	if err != nil {
		q.s.strangers.Warn("dns: recursion failed", "name", q.name, "error", err)
		q.m.Rcode = dns.RcodeServerFailure
		return
	}
	q.pass(resp)
}

// pass takes over a recursor's answer, without the options that only concern that recursor and this server.
func (q *query) pass(resp *dns.Msg) {
	q.m.Rcode, q.m.Authoritative, q.m.Truncated, q.m.AuthenticatedData = resp.Rcode, resp.Authoritative, resp.Truncated, resp.AuthenticatedData
	q.answer, q.authority = resp.Answer, resp.Ns
	for _, rr := range resp.Extra {
		if o, ok := rr.(*dns.OPT); !ok {
			q.beside = append(q.beside, rr)
		} else if s := subnet(o); s != nil {
			q.ecsScope = s.SourceScope
		}
	}
}

// resolve asks the recursors for the addresses of an outside name, and returns nothing if they do not know it. If all
// of them refuse the name, the client's own resolver may still know it.
func (q *query) resolve(name string, kind uint16) ([]dns.RR, error) {
	if len(q.cfg.Recursors) == 0 {
		return nil, nil
	}
	if kind == dns.TypeANY {
		kind = dns.TypeA
	}
	resp, err := q.exchange(q.network(), name, kind, nil)
	if errors.Is(err, errAllRefused) {
		return nil, nil
	}
	if err == nil && resp.Truncated { // RFC 2181, section 9
		if whole, failed := q.exchange("tcp", name, kind, nil); failed == nil {
			resp = whole
		} else if !slices.ContainsFunc(resp.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == kind }) {
			err = failed
		}
	}
	if err != nil {
		return nil, err
	}
	return resp.Answer, nil
}

// network is how the client has asked. If an answer to it is cut, it asks again over TCP.
func (q *query) network() string {
	if q.tcp {
		return "tcp"
	}
	return "udp"
}

// exchange asks one recursor after the other until one knows. Equal questions wait for the same answer. So a recursor
// that sends questions back here cannot multiply them.
func (q *query) exchange(network, name string, kind uint16, client *dns.OPT) (*dns.Msg, error) {
	select {
	case q.s.recursions <- struct{}{}:
		defer func() { <-q.s.recursions }()
	default:
		return nil, errBusy
	}
	req := new(dns.Msg)
	req.SetQuestion(strings.ToLower(name), kind)
	req.Id, req.RecursionDesired, req.CheckingDisabled = 0, true, q.req.CheckingDisabled
	if client != nil {
		req.SetEdns0(max(client.UDPSize(), dns.MinMsgSize), client.Do())
		if s := subnet(client); s != nil {
			o := req.IsEdns0()
			o.Option = append(o.Option, s)
		}
	}
	key, err := req.Pack()
	if err != nil {
		return nil, err
	}
	resp, err, _ := q.s.asking.Do(network+string(key), func() (any, error) { return askRecursors(q.cfg, network, req) })
	if err != nil {
		return nil, err
	}
	return resp.(*dns.Msg), nil
}

func askRecursors(cfg *Config, network string, req *dns.Msg) (*dns.Msg, error) {
	recursors := cfg.Recursors
	if cfg.RandomRecursors {
		recursors = slices.Clone(recursors)
		rand.Shuffle(len(recursors), func(i, j int) { recursors[i], recursors[j] = recursors[j], recursors[i] })
	}
	var failed error // in one line, for the log
	allRefused := true
	for _, addr := range recursors {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			addr = net.JoinHostPort(addr, "53")
		}
		req.Id = dns.Id()
		resp, err := exchange(cfg, network, req, addr)
		if err == nil && (resp.Rcode == dns.RcodeSuccess || resp.Rcode == dns.RcodeNameError) {
			return resp, nil
		}
		allRefused = allRefused && err == nil && resp.Rcode == dns.RcodeRefused
		if err == nil {
			err = fmt.Errorf("%s responded with %s", addr, dns.RcodeToString[resp.Rcode])
		}
		if failed != nil {
			err = fmt.Errorf("%w; %w", failed, err)
		}
		failed = err
	}
	if allRefused {
		failed = fmt.Errorf("%w: %w", errAllRefused, failed)
	}
	return nil, failed
}
