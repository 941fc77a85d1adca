package dnsapi

import (
	"encoding/hex"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/health"
)

// node answers the name of a node, which may have dots.
func (q *query) node(labels []string) {
	if !slices.Contains([]uint16{dns.TypeA, dns.TypeAAAA, dns.TypeANY, dns.TypeTXT}, q.kind) {
		return // no node has such records, so Consul does not look whether this one exists
	}
	name := strings.Join(labels, ".")
	value, ok := q.read(&catalog.NodeServicesQuery{Node: name})
	if !ok {
		return
	}
	found := value.(*catalog.NodeServices)
	if found == nil || found.Node == nil {
		q.missingNode(name)
		return
	}
	if addr := q.nodeAddress(found.Node, q.kind); q.kind == dns.TypeANY && isIP(addr) {
		q.answer = q.nodeRecords(q.answer, q.asked, found.Node, q.cfg.NodeTTL)
	} else if q.kind != dns.TypeTXT {
		q.host(addr, q.cfg.NodeTTL)
	}
	switch {
	case q.kind == dns.TypeTXT || q.kind == dns.TypeANY:
		q.answer = q.metadata(q.answer, q.asked, found.Node, q.cfg.NodeTTL)
	case len(q.answer) > 0 && !q.cfg.DisableNodeMetaTXT:
		q.notes = q.metadata(q.notes, q.asked, found.Node, q.cfg.NodeTTL)
	}
}

// metadata appends a node's metadata (RFC 1464: key=value).
func (q *query) metadata(list []dns.RR, name string, n *catalog.Node, ttl time.Duration) []dns.RR {
	if len(n.Meta) == 0 {
		return list
	}
	var few [8]string
	keys := few[:0]
	for k := range n.Meta {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range keys {
		text := k + "=" + n.Meta[k]
		if strings.HasPrefix(strings.ToLower(k), "rfc1035-") {
			text = n.Meta[k]
		}
		list = append(list, &dns.TXT{Hdr: q.header(name, dns.TypeTXT, ttl), Txt: texts(text)})
	}
	return list
}

// texts cuts a text into the strings of a TXT record, which have at most 255 bytes. The library takes a backslash for
// the beginning of an escape.
func texts(text string) []string {
	var out []string
	for len(text) > 255 {
		out, text = append(out, strings.ReplaceAll(text[:255], `\`, `\\`)), text[255:]
	}
	return append(out, strings.ReplaceAll(text, `\`, `\\`))
}

// serviceName splits "[tag.]name" and RFC 2782's "_name._tag".
func serviceName(labels []string) (name, tag string) {
	n := len(labels)
	if n == 2 && strings.HasPrefix(labels[0], "_") && strings.HasPrefix(labels[1], "_") {
		name, tag = labels[0][1:], labels[1][1:]
		if tag == "tcp" {
			tag = "" // the protocol that RFC 2782 asks for means any
		}
		return name, tag
	}
	return labels[n-1], strings.Join(labels[:n-1], ".")
}

// service answers with the instances of a service.
func (q *query) service(labels []string) {
	q.port = q.portBehind
	q.instances(labels, catalog.HealthServiceQuery{})
}

// connect answers with the instances that serve a service in the mesh.
func (q *query) connect(labels []string) {
	if name, _ := serviceName(labels); name != labels[len(labels)-1] { // as in Consul, RFC 2782 does not apply here
		q.missing()
		return
	}
	q.instances(labels, catalog.HealthServiceQuery{Mesh: true})
}

// ingress answers with the gateways that let connections to a service in from outside.
func (q *query) ingress(labels []string) {
	q.instances(labels, catalog.HealthServiceQuery{Ingress: true})
}

// virtual answers with the virtual address of a service in the mesh. Only AAAA gets its twin in IPv6, and only where
// proxies catch that. If it has none, the answer is empty.
func (q *query) virtual(labels []string) {
	resp := q.fetch(q.dc, &catalog.ChainQuery{Service: labels[len(labels)-1]}) // which has it before the first instance
	switch {
	case resp.Code == wire.Denied: // for this client the service is not there
		return
	case resp.Code != wire.OK || resp.Answer == nil:
		q.failed(resp)
		return
	}
	chain, err := resp.Answer.Value.(*catalog.CompiledChain).Unfold()
	if err != nil || len(chain.AutoVirtualIPs) == 0 {
		return
	}
	ip, known := virtualAddress(chain, labels[:len(labels)-1])
	if !known {
		q.missing()
		return
	}
	if q.kind == dns.TypeAAAA && q.cfg.IPv6 {
		ip = chain.InIPv6(ip)
	}
	if rr := q.address(q.asked, ip, q.kind, q.cfg.NodeTTL); rr != nil && q.kind == q.addressKind() {
		q.answer = append(q.answer, rr)
	}
}

// instances answers with healthy instances of the wanted sort for a service, in random order.
func (q *query) instances(labels []string, query catalog.HealthServiceQuery) {
	if q.atPort(labels, query) {
		return
	}
	wanted := query
	instances, ok := q.serving(labels, &wanted)
	if q.port != "" {
		instances = withPort(instances, q.port)
	}
	switch {
	case len(instances) > 0:
		q.show(instances, q.cfg.serviceTTL(wanted.Service))
	case ok && !q.aboveOthers(labels, query):
		q.missing()
	}
}

// aboveOthers tells whether a name without instances may have names below it, or that could not be read. "_tcp" may
// have any "_name", "port.web" has the named ports of web, and "b.web" exists if web has the tag "a.b".
func (q *query) aboveOthers(labels []string, query catalog.HealthServiceQuery) bool {
	if len(labels) == 1 {
		return strings.HasPrefix(labels[0], "_") && !query.Mesh
	}
	name, tag := serviceName(labels)
	if name != labels[len(labels)-1] { // nothing is below the form of RFC 2782
		return false
	}
	instances, ok := q.serving([]string{name}, &query)
	return !ok || slices.ContainsFunc(instances, func(i *catalog.CheckServiceNode) bool {
		return abovePorts(tag, i.Service) ||
			slices.ContainsFunc(i.Service.Tags, func(t string) bool { return strings.HasSuffix(strings.ToLower(t), "."+tag) })
	})
}

// serving completes a query with the service and the tag in a name, and returns the healthy instances that it finds. If
// that fails, the answer says so.
func (q *query) serving(labels []string, query *catalog.HealthServiceQuery) ([]*catalog.CheckServiceNode, bool) {
	name, tag := serviceName(labels)
	query.Service, query.PassingOnly = name, q.cfg.OnlyPassing
	if tag != "" {
		query.Tags = []string{tag}
	}
	value, ok := q.read(query)
	if !ok {
		return nil, false
	}
	return healthy(value.([]*catalog.CheckServiceNode), q.cfg.OnlyPassing), true
}

// show answers with instances in the form that the question asks for.
func (q *query) show(list []*catalog.CheckServiceNode, ttl time.Duration) {
	switch q.kind {
	case dns.TypeSRV:
		q.servers(list, ttl)
	case dns.TypeA, dns.TypeAAAA, dns.TypeANY:
		q.hosts(list, ttl)
	case dns.TypeCNAME, dns.TypeTXT: // an alias is an answer to both, and an address to none
		if q.hosts(list, ttl); len(q.answer) > 0 && q.answer[0].Header().Rrtype != dns.TypeCNAME {
			q.answer = nil
		}
	}
}

// healthy leaves out the unhealthy instances. It copies the list, because readers share the answer of a read.
func healthy(all []*catalog.CheckServiceNode, onlyPassing bool) []*catalog.CheckServiceNode {
	out := make([]*catalog.CheckServiceNode, 0, len(all))
	for _, i := range all {
		if health.Judge(i.Checks, onlyPassing).Healthy {
			out = append(out, i)
		}
	}
	return out
}

// order walks a list in random order, and only reorders the part that it walks. A prepared query has its own order.
func (q *query) order(list []*catalog.CheckServiceNode) iter.Seq[*catalog.CheckServiceNode] {
	if q.sorted {
		return slices.Values(list)
	}
	return func(yield func(*catalog.CheckServiceNode) bool) {
		for i := range list {
			j := i + rand.IntN(len(list)-i)
			if i == 0 {
				q.first, q.among = j, len(list)
			}
			list[i], list[j] = list[j], list[i]
			if !yield(list[i]) {
				return
			}
		}
	}
}

// hosts answers with the addresses of the instances, each once. A name can have only one CNAME, and no other record
// beside it. So the first instance whose address is a name counts, and only if no instance has an IP address.
func (q *query) hosts(instances []*catalog.CheckServiceNode, ttl time.Duration) {
	alias, numeric, most := "", false, q.worthwhile()
	if limit := q.cfg.ARecordLimit; limit > 0 {
		most = min(most, limit)
	}
	n := min(len(instances), most)
	q.answer = make([]dns.RR, 0, n)
	seen := make(map[string]bool, n)
	kinds := []uint16{q.kind}
	if q.kind == dns.TypeANY {
		kinds = []uint16{dns.TypeA, dns.TypeAAAA}
	}
	for i := range q.order(instances) {
		for _, kind := range kinds {
			addr, _ := q.instanceAddress(i, kind)
			if !isIP(addr) {
				if alias == "" {
					alias = q.aliasTarget(addr)
				}
				continue
			}
			numeric = true
			if seen[addr] {
				continue
			}
			seen[addr] = true
			if rr := q.address(q.asked, addr, q.addressKind(), ttl); rr != nil {
				if q.answer = append(q.answer, rr); len(q.answer) == most {
					return
				}
			}
		}
	}
	if !numeric && alias != "" {
		q.alias(alias, ttl)
	}
}

// addressKind is the kind of addresses that a question asks for: any, unless it names one.
func (q *query) addressKind() uint16 {
	if q.kind == dns.TypeA || q.kind == dns.TypeAAAA {
		return q.kind
	}
	return dns.TypeANY
}

// host answers with the address of a host. If that is a name, the answer is a CNAME with the records of the name.
func (q *query) host(addr string, ttl time.Duration) {
	if isIP(addr) {
		if rr := q.address(q.asked, addr, q.addressKind(), ttl); rr != nil {
			q.answer = append(q.answer, rr)
		}
		return
	}
	if target := q.aliasTarget(addr); target != "" {
		q.alias(target, ttl)
	}
}

// servers answers with SRV records. The addresses of their targets and the metadata of their nodes come beside them.
func (q *query) servers(instances []*catalog.CheckServiceNode, ttl time.Duration) {
	type place struct { // with a node or with a weight
		target, node string
		port         int
		weight       uint16
	}
	most := q.worthwhile()
	n := min(len(instances), most)
	seen := make(map[place]bool, 2*n)
	q.answer, q.beside, q.ends = make([]dns.RR, 0, n), make([]dns.RR, 0, n), make([]int, 0, n)
	notes := !q.cfg.DisableNodeMetaTXT && len(instances) < most // there is no room for them in an answer that is cut
	var budget targetBudget
	for i := range q.order(instances) {
		addr, own := q.instanceAddress(i, q.kind)
		node, named := q.nodeName(i.Node.Node)
		ip, err := netip.ParseAddr(addr)
		target, ok := node, true
		if err != nil {
			target, ok = hostName(addr)
		} else if own || !named || q.abroad() && addr != i.Node.Address { // elsewhere the node's name has its LAN address
			target = q.addressName(ip)
		}
		// As in Consul, a node counts once for a target and port. Equal records are sent once (RFC 2181, section 5).
		port, weight := q.portOf(i.Service), weightOf(i)
		at, record := place{target: target, port: port, node: i.Node.Node}, place{target: target, port: port, weight: weight}
		if !ok || seen[at] || seen[record] {
			continue
		}
		seen[at], seen[record] = true, true
		switch {
		case err != nil:
			q.addTarget(target, &budget)
		case target == node:
			q.beside = q.nodeRecords(q.beside, target, i.Node, ttl)
		default:
			q.beside = append(q.beside, q.address(target, addr, dns.TypeANY, ttl))
		}
		q.answer = append(q.answer, &dns.SRV{Hdr: q.header(q.asked, dns.TypeSRV, ttl), Priority: 1, Weight: weight,
			Port: uint16(port), Target: target})
		q.ends = append(q.ends, len(q.beside))
		if len(q.answer) == most {
			return
		}
		if notes && named {
			q.notes = q.metadata(q.notes, node, i.Node, ttl)
		}
	}
}

// weightOf is the SRV weight of an instance in its state.
func weightOf(i *catalog.CheckServiceNode) uint16 {
	w := i.Service.Weights
	if w == nil {
		return 1
	}
	weight := w.Passing
	for _, c := range i.Checks {
		if c.Status == catalog.HealthWarning {
			weight = w.Warning
		}
	}
	if weight < 0 || weight > 65535 {
		return 1
	}
	return uint16(weight)
}

// addr answers "0a000001.addr", a name made from an address, as in SRV targets.
func (q *query) addr(labels []string) {
	raw, err := hex.DecodeString(labels[0])
	ip, ok := netip.AddrFromSlice(raw)
	if err != nil || !ok || len(labels) != 1 {
		q.missing()
		return
	}
	rr := q.address(q.asked, ip.String(), dns.TypeANY, q.cfg.NodeTTL)
	if q.kind == dns.TypeANY || q.kind == rr.Header().Rrtype {
		q.answer = append(q.answer, rr)
	} else {
		q.beside = append(q.beside, rr)
	}
}
