package archive

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"time"

	other "github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/msgpack"
)

// Record is a record of a state, in Consul's form.
type Record struct {
	Type byte
	// Value is MessagePack.
	Value []byte
}

// kind is a kind of records.
type kind struct {
	name string
	// take returns what the record is in our catalog; nil: Concord has no such thing yet.
	take func(value []byte) ([]catalog.Portable, error)
}

// The numbers of kinds that the catalog has, too.
const (
	kindRegister    = 0
	kindKV          = 2
	kindSession     = 3
	kindOldToken    = 4 // of Consul before 1.4
	kindTombstone   = 5
	kindCoordinates = 6
	kindQuery       = 7
	kindAutopilot   = 9
	kindIntention   = 12
	kindRoot        = 13
	kindAuthority   = 14
	kindCAConfig    = 15
	kindToken       = 17
	kindPolicy      = 19
	kindRole        = 23
	kindBindingRule = 25
	kindConfigEntry = 22
	kindAuthMethod  = 27
	kindIndex       = 16
	kindFederation  = 30
	kindMetadata    = 31
	kindVirtualIP   = 32
	kindFreeIP      = 33
	kindPeering     = 35
)

// kinds are the records that Consul 1.8 to 2.1 write, by their numbers, with the names that `snapshot inspect` shows.
var kinds = map[byte]kind{
	kindRegister:    {"Register", takeRegistration},
	kindKV:          {"KVS", takeEntry},
	kindSession:     {"Session", one[catalog.Session]},
	kindOldToken:    {"ACL", nil},
	kindTombstone:   {"Tombstone", ignore},
	kindCoordinates: {"CoordinateBatchUpdate", takeCoordinates},
	kindQuery:       {"PreparedQuery", one[catalog.PreparedQuery]},
	kindAutopilot:   {"Autopilot", one[catalog.AutopilotConfig]},
	10:              {"Area", nil},
	kindIntention:   {"Intention", nil}, // load makes entries of them
	kindRoot:        {"ConnectCA", one[catalog.Root]},
	kindAuthority:   {"ConnectCAProviderState", one[catalog.Authority]},
	kindCAConfig:    {"ConnectCAConfig", one[catalog.AuthorityConfig]},
	kindIndex:       {"Index", takeIndex},
	kindToken:       {"ACLToken", takeToken},
	kindPolicy:      {"ACLPolicy", takePolicy},
	kindConfigEntry: {"ConfigEntry", takeConfigEntry},
	kindRole:        {"ACLRole", one[catalog.Role]},
	kindBindingRule: {"ACLBindingRule", one[catalog.BindingRule]},
	kindAuthMethod:  {"ACLAuthMethod", one[catalog.AuthMethod]},
	29:              {"ChunkingState", ignore},
	kindFederation:  {"FederationState", ignore},
	kindMetadata:    {"SystemMetadata", ignore},
	kindVirtualIP:   {"ServiceVirtualIP", takeVirtualIP},
	kindFreeIP:      {"FreeVirtualIP", ignore},
	34:              {"KindServiceNames", ignore},
	kindPeering:     {"PeeringWrite", takePeering},
	38:              {"PeeringTrustBundleWrite", ignore}, // these two go with their peering, which is named
	40:              {"PeeringSecretsWrite", ignore},
	42:              {"ResourceOperation", nil},
	45:              {"FeatureGate", ignore}, // each leader writes it, for features that Concord lacks
}

// Kind is the name of the record's kind.
func (r Record) Kind() string {
	return cmp.Or(kinds[r.Type].name, fmt.Sprintf("Unknown(%d)", r.Type))
}

// Key is the key of a record of the KV store; false if it is another record.
func (r Record) Key() (key string, ok bool) {
	if e, _ := r.Entry(); e != nil { // whatever else it may have
		return e.Key, true
	}
	return "", false
}

// Entry is a record of the KV store, whose memory it shares; nil if it is another record. With an error, it has the
// part that could be read.
func (r Record) Entry() (*catalog.DirEntry, error) {
	if r.Type != kindKV {
		return nil, nil
	}
	var e mortal
	err := decode(r.Value, &e)
	e.DirEntry.TTL = catalog.TTL(e.TTL)
	return &e.DirEntry, err
}

// Ignored names what Consul ignores in the record; empty: nothing.
func (r Record) Ignored() string {
	var key mortal
	var table index
	switch {
	case r.Type == kindKV && bytes.Contains(r.Value, []byte("TTL")) && decode(r.Value, &key) == nil && key.TTL != 0:
		return "TTLs of keys"
	case r.Type == kindIndex && decode(r.Value, &table) == nil && table.Peering != nil:
		return "peerings"
	}
	if found := cmp.Or(table.History, table.RateLimit, table.RequestLimit); found != nil {
		if e, ok := catalog.Unpack(found).(*catalog.ConfigEntry); ok {
			return ignoredEntries[e.Kind]
		}
	}
	return ""
}

// ignoredEntries name the kinds of config entries that Consul does not have.
var ignoredEntries = map[string]string{
	entry.KindHistory:      "the history config entry",
	entry.KindRateLimit:    "the rate-limit config entry",
	entry.KindRequestLimit: "control-plane-request-limit config entries",
}

// maxDepth is how deeply lists and maps may be nested in a record that Decode reads.
const maxDepth = 64

// Decode returns the record's value as JSON would have it. Bytes are strings, because Consul makes no difference.
func (r Record) Decode() (any, error) {
	return untyped(other.NewDecoder(bytes.NewReader(r.Value)), maxDepth)
}

// Unpack is Decode, and also decodes the MessagePack in the strings of a config entry. Its kind becomes the field Kind.
func (r Record) Unpack() (any, error) {
	if r.Type != kindConfigEntry {
		return r.Decode()
	}
	outer := decoder{Reader: msgpack.Reader{P: r.Value}}
	inner := decoder{Reader: msgpack.Reader{P: outer.text()}}
	kind := string(inner.text())
	v, err := Record{Value: inner.P}.Decode()
	all, ok := v.(map[string]any)
	if err != nil || !ok {
		return r.Decode()
	}
	if packed, ok := all["Entry"].(string); ok {
		if fields, err := (Record{Value: []byte(packed)}).Decode(); err == nil {
			all["Entry"] = fields
		}
	}
	all["Kind"] = kind
	return all, nil
}

func untyped(d *other.Decoder, depth int) (any, error) {
	if depth == 0 {
		return nil, fmt.Errorf("%w: a record is nested too deeply", ErrCorrupt)
	}
	code, err := d.PeekCode()
	if err != nil {
		return nil, err
	}
	switch {
	case msgpcode.IsFixedArray(code), code == msgpcode.Array16, code == msgpcode.Array32:
		n, err := d.DecodeArrayLen()
		list := []any{}
		for i := 0; i < n && err == nil; i++ {
			var v any
			v, err = untyped(d, depth-1)
			list = append(list, v)
		}
		return list, err
	case msgpcode.IsFixedMap(code), code == msgpcode.Map16, code == msgpcode.Map32:
		n, err := d.DecodeMapLen()
		pairs := map[string]any{}
		for i := 0; i < n && err == nil; i++ {
			var k string
			if k, err = d.DecodeString(); err == nil {
				pairs[k], err = untyped(d, depth-1)
			}
		}
		return pairs, err
	case msgpcode.IsBin(code):
		return d.DecodeString()
	}
	return d.DecodeInterface()
}

// ErrUnserved says that Concord has nothing like a record yet.
var ErrUnserved = errors.New("Concord does not support this yet")

// take returns what the record is in the catalog. The values share its memory.
func (r Record) take() ([]catalog.Portable, error) {
	if k := kinds[r.Type]; k.take != nil {
		return k.take(r.Value)
	}
	return nil, ErrUnserved
}

// ignore takes a record of which Concord keeps accounts of its own.
func ignore([]byte) ([]catalog.Portable, error) { return nil, nil }

func one[T any, P interface {
	*T
	catalog.Portable
}](value []byte) ([]catalog.Portable, error) {
	v := new(T)
	err := decode(value, v)
	return []catalog.Portable{P(v)}, err
}

// registration is a node, with a service or a check of it. Indexes are those of the node.
type registration struct {
	catalog.Register
	catalog.RaftIndex
}

func takeRegistration(value []byte) ([]catalog.Portable, error) {
	var r registration
	err := decode(value, &r)
	if err != nil && !onlyDropped(err) {
		return nil, err
	}
	var list []catalog.Portable
	if !r.SkipNodeUpdate {
		list = append(list, &catalog.Node{ID: r.ID, Node: r.Node, Address: r.Address, Datacenter: r.Datacenter,
			TaggedAddresses: r.TaggedAddresses, Meta: r.NodeMeta, Locality: r.Locality, RaftIndex: r.RaftIndex})
	}
	if r.Service != nil {
		r.Service.Weights = cmp.Or(r.Service.Weights, &catalog.Weights{Passing: 1, Warning: 1})
		list = append(list, &catalog.Instance{Node: r.Node, NodeService: *r.Service})
	}
	for _, c := range append(r.Checks, r.Check) {
		if c != nil {
			c.Node = cmp.Or(c.Node, r.Node)
			list = append(list, c)
		}
	}
	return list, err
}

// mortal is a key with a TTL, which Consul does not have. It ignores the field.
type mortal struct {
	catalog.DirEntry
	TTL time.Duration
}

func takeEntry(value []byte) ([]catalog.Portable, error) {
	var e mortal
	if err := decode(value, &e); err != nil || e.TTL == 0 {
		return []catalog.Portable{&e.DirEntry}, err
	}
	return []catalog.Portable{&e.DirEntry, &catalog.KeyTTL{Key: e.Key, TTL: e.TTL, Written: e.ModifyIndex,
		RaftIndex: e.RaftIndex}}, nil
}

func takeCoordinates(value []byte) ([]catalog.Portable, error) {
	var updates []*catalog.Coordinate
	if err := decode(value, &updates); err != nil {
		return nil, err
	}
	var list []catalog.Portable
	for _, u := range updates {
		if u != nil {
			list = append(list, u)
		}
	}
	return list, nil
}

// errRules is for tokens from before Consul 1.4 that nobody has brought into the present form.
var errRules = errors.New("a legacy token has embedded rules, as before Consul 1.4: move them to a policy, " +
	"and create a new token")

// takeToken reads a token. Consul up to 1.10 gives it fields for the ACL system before 1.4, too.
func takeToken(value []byte) ([]catalog.Portable, error) {
	var t struct {
		catalog.Token
		Type, Rules string
	}
	err := decode(value, &t)
	switch {
	case err != nil:
	case t.Rules != "":
		err = errRules
	case t.Type == "management" && len(t.Policies) == 0:
		t.Policies = []catalog.Link{{ID: acl.ManagementID, Name: "global-management"}}
	}
	return []catalog.Portable{&t.Token}, err
}

// hashed gives a record of the ACL system its hash, which Consul shows, and by which it finds changes.
func hashed[T any](v *T, hash *[]byte) any {
	sum := sha256.Sum256(appendValue(nil, reflect.ValueOf(v)))
	*hash = sum[:]
	return v
}

// header is what a state begins with.
type header struct{ LastIndex uint64 }

// cut splits off the first record of p; false if p has only a part of one.
func cut(p []byte) (r Record, rest []byte, ok bool) {
	if len(p) == 0 {
		return r, p, false
	}
	m := msgpack.Reader{P: p[1:]}
	if m.Skip(1); m.Err != nil {
		return r, p, false
	}
	return Record{p[0], p[1 : len(p)-len(m.P)]}, m.P, true
}
