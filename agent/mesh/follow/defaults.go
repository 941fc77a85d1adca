package follow

import (
	"cmp"
	"strings"

	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/catalog/entry"
)

// Defaults merges the config entries into registered proxies and gateways, whether or not they run. It reads only the
// entries, which needs no permission on a node. A running proxy with the same token shares these reads.
//
// One goroutine calls Merge for each proxy, then Wait, and starts over.
type Defaults struct{ b builder }

// Defaults returns one that follows nothing yet. Its reads end with the Follower.
func (f *Follower) Defaults() *Defaults {
	return &Defaults{builder{p: &proxy{f: f, woken: make(chan struct{}, 1)}, used: map[string]*source{}}}
}

// Merge returns a proxy with its defaults, or nil if they are not known. It reads each entry with the first of the
// tokens that may do so. The error says that none may read those of the proxy's own service.
func (d *Defaults) Merge(s *catalog.NodeService, tokens []string) (*catalog.NodeService, error) {
	entries := &entryReader{b: &d.b, tokens: tokens}
	entries.Entry("proxy-defaults", "global")
	entries.Entry("service-defaults", cmp.Or(s.Proxy.Config().DestinationServiceName, s.Service))
	if entries.denial != nil {
		return nil, entries.denial
	}
	if merged := catalog.MergeCentralConfig(entries, s); !entries.waits {
		return merged, nil
	}
	return nil, nil
}

// Wait ends the reads that no Merge has needed since the last call. It returns when an entry changes or the channel is
// closed, and tells whether the Follower still runs.
func (d *Defaults) Wait(changed <-chan struct{}) bool {
	p := d.b.p
	p.uses(d.b.used)
	d.b.used = map[string]*source{}
	select {
	case <-p.woken:
	case <-changed:
	case <-p.f.ctx.Done():
	}
	return p.f.ctx.Err() == nil
}

// entryReader has the entries that one of some tokens may read. Others count as missing, as for a running proxy.
type entryReader struct {
	b        *builder
	tokens   []string
	services int   // how many service-defaults it was asked for
	waits    bool  // no server has answered for an entry
	denial   error // of the first token, for an entry that none may read
}

// maxSingleReads bounds the blocking queries that one registration causes. Further upstreams share the list of all
// service-defaults, which is sent again whenever one of them changes.
const maxSingleReads = 32

func (r *entryReader) Entry(kind, name string) entry.Entry {
	if kind == "service-defaults" {
		if r.services++; r.services > maxSingleReads {
			return r.listed(kind, name)
		}
	}
	var denial error
	for _, token := range r.tokens {
		s := r.b.readEntry(token, kind, name)
		value, _, err := s.now()
		if authority.Denies(err) {
			denial = cmp.Or(denial, err)
			continue
		}
		e := entryOf(s)
		still, _, _ := s.now() // a denial that came meanwhile must not look like a deleted entry
		r.waits = r.waits || value == nil || still == nil
		return e
	}
	r.denial = cmp.Or(r.denial, denial)
	return nil
}

// listed finds an entry in the list of its kind, from which servers leave out what a token may not read.
func (r *entryReader) listed(kind, name string) entry.Entry {
	for _, token := range r.tokens {
		s := r.b.readAs(token, "", &catalog.ConfigEntriesQuery{Kind: kind})
		all := derive(s, "by name", func(list []*catalog.ConfigEntry) map[string]*catalog.ConfigEntry {
			byName := make(map[string]*catalog.ConfigEntry, len(list))
			for _, e := range list {
				byName[strings.ToLower(e.Name)] = e
			}
			return byName
		})
		if e := all[strings.ToLower(name)]; e != nil {
			return e.Entry()
		}
		_, _, err := s.now()
		r.waits = r.waits || all == nil && !authority.Denies(err)
	}
	return nil
}

// withDefaults merges the config entries into a running proxy, and returns the positions of the extensions that come
// from proxy-defaults. They follow those of the registration.
func (b *builder) withDefaults(s *catalog.NodeService) (c catalog.ProxyConfig, global []int) {
	entries := pinnedDefaults{b, b.Entry("proxy-defaults", "global")}
	if all, ok := entries.global.(*entry.ProxyDefaults); ok && len(all.EnvoyExtensions) > 0 {
		own := len(s.Proxy.Config().EnvoyExtensions)
		for i := range all.EnvoyExtensions {
			global = append(global, own+i)
		}
	}
	return catalog.MergeCentralConfig(entries, s).Proxy.Config(), global
}

// pinnedDefaults are entries whose proxy-defaults do not change between two reads.
type pinnedDefaults struct {
	entry.Entries
	global entry.Entry
}

func (p pinnedDefaults) Entry(kind, name string) entry.Entry {
	if kind == "proxy-defaults" {
		return p.global
	}
	return p.Entries.Entry(kind, name)
}
