package archive

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// translator makes records from rows of the catalog. It needs them in order, because services know their nodes by keys.
type translator struct {
	names  map[string]string          // of nodes, by what keys have
	ttls   map[string]*catalog.KeyTTL // by the names of their keys
	buffer []byte
	each   func(Record) error // the next record overwrites the last one

	// The keys of the authority go out at the end, because their name depends on its configuration.
	authority *catalog.Authority
	config    *catalog.AuthorityConfig
	virtual   addresses
	markers   markers
	index     uint64 // of the archive
}

// row takes a row. Some rows follow from others, and have no record.
func (t *translator) row(k, value []byte) error {
	if plan, _ := catalog.ExportPlan(k, value); plan != nil { // Export reports a damaged one
		t.virtual.plan = *plan
	}
	from, err := catalog.Export(k, value)
	if t.markers.note(k, from); from == nil || err != nil {
		return err
	}
	return t.record(from)
}

func (t *translator) record(from catalog.Portable) error {
	switch v := from.(type) {
	case *catalog.ConfigEntry:
		switch v.Kind {
		case entry.Bound: // the servers make it of the others
			return nil
		case entry.KindHistory:
			return t.emit(kindIndex, &index{Key: v.Kind, Value: v.ModifyIndex, History: v})
		case entry.KindRateLimit:
			return t.emit(kindIndex, &index{Key: v.Kind, Value: v.ModifyIndex, RateLimit: v})
		case entry.KindRequestLimit:
			return t.emit(kindIndex, &index{Key: v.Kind, Value: v.ModifyIndex, RequestLimit: v})
		}
		t.virtual.noteEntry(v)
		t.buffer = appendConfigEntry(t.buffer[:0], v)
		return t.each(Record{kindConfigEntry, t.buffer})
	case *catalog.Authority:
		t.authority = v
		return nil
	case *catalog.AuthorityConfig:
		t.config = v
	case *catalog.Instance:
		t.virtual.note(v)
	case *catalog.VirtualAddresses:
		t.virtual.add(v)
		return nil
	case *catalog.Peering:
		if err := t.emit(t.portable(v)); err != nil || v.TrustDomain == "" {
			return err
		}
		return t.emit(kindIndex, &index{Key: "peering-roots", Value: v.ModifyIndex,
			PeerRoots: &trusted{*newPeering(v), v.TrustDomain, v.TrustRoots, v.NameThere}})
	}
	return t.emit(t.portable(from))
}

func (t *translator) emit(kind byte, v any) error {
	t.buffer = appendValue(t.buffer[:0], reflect.ValueOf(v))
	return t.each(Record{kind, t.buffer})
}

// end emits what had to wait for all rows.
func (t *translator) end() error {
	for _, a := range namedForConsul(t.authority, t.config) {
		if err := t.emit(kindAuthority, a); err != nil {
			return err
		}
	}
	if err := t.markers.emit(t.index, t.emit); err != nil {
		return err
	}
	return t.virtual.emit(t.emit)
}

func (t *translator) portable(p catalog.Portable) (kind byte, value any) {
	switch v := p.(type) {
	case *catalog.Node:
		if t.names == nil {
			t.names = map[string]string{}
		}
		t.names[strings.ToLower(v.Node)] = v.Node
		node := catalog.Register{ID: v.ID, Node: v.Node, Address: v.Address, Datacenter: v.Datacenter,
			TaggedAddresses: v.TaggedAddresses, NodeMeta: v.Meta, Locality: v.Locality}
		return kindRegister, &registration{node, v.RaftIndex}
	case *catalog.Instance:
		return kindRegister, &registration{Register: catalog.Register{Node: cmp.Or(t.names[v.Node], v.Node),
			Service: &v.NodeService, SkipNodeUpdate: true}}
	case *catalog.HealthCheck:
		return kindRegister, &registration{Register: catalog.Register{Node: v.Node, Check: v, SkipNodeUpdate: true}}
	case *catalog.DirEntry:
		if t := t.ttls[v.Key]; t != nil && t.Written == v.ModifyIndex {
			return kindKV, &mortal{*v, t.TTL}
		}
		return kindKV, v
	case *catalog.Session:
		return kindSession, v
	case *catalog.PreparedQuery:
		return kindQuery, v
	case *catalog.Coordinate:
		return kindCoordinates, []*catalog.Coordinate{v}
	case *catalog.AutopilotConfig:
		return kindAutopilot, v
	case *catalog.AuthorityConfig:
		return kindCAConfig, v
	case *catalog.Root:
		return kindRoot, v
	case *catalog.Token:
		return kindToken, hashed(v, &v.Hash)
	case *catalog.Policy:
		return kindPolicy, hashed(spellOut(v), &v.Hash)
	case *catalog.Role:
		return kindRole, hashed(v, &v.Hash)
	case *catalog.BindingRule:
		return kindBindingRule, v
	case *catalog.AuthMethod:
		return kindAuthMethod, v
	case *catalog.Founding:
		return kindIndex, &index{Key: foundingIndex, Value: v.ModifyIndex}
	case *catalog.MeshGatewayName:
		return kindIndex, &index{Key: gatewayIndex + v.Name, Value: v.ModifyIndex}
	case *catalog.Peering:
		return kindIndex, &index{Key: "peering", Value: v.ModifyIndex, Peering: newPeering(v)}
	}
	panic(fmt.Sprintf("archive: there is no kind of records for %T", p))
}
