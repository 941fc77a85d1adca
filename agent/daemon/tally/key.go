package tally

import (
	"cmp"
	"hash/maphash"
	"reflect"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// The parts of a Key.
const (
	agent = iota
	address
	userAgent
	token
	method
	name
	parts
)

// Key is what like requests of one client have in common.
type Key struct {
	parts  [parts]string
	kind   kind // of the name
	remote bool
}

// kind is what a name stands for.
type kind uint8

const (
	noName kind = iota
	keyName
	serviceName
	nodeName
	queryName
)

var kinds = [...]struct {
	label    string
	resource acl.Resource
}{keyName: {"key:", acl.Key}, serviceName: {"service:", acl.Service}, nodeName: {"node:", acl.Node},
	queryName: {"query:", acl.Query}}

const (
	// maxName bounds a name. A longer one counts as wire.Several: the permission for its beginning would prove nothing.
	maxName = 128
	// maxToken is more than a fingerprint has.
	maxToken = 32
)

// Describe returns the key of a request, and its counts without a response.
func Describe(req *wire.Request) (k Key, c wire.Counts) {
	k, c, _ = describe(req)
	return k, c
}

// About returns the method and the name of a request as its row shows them. whole is the name with the rest of a key.
func About(req *wire.Request) (rpcMethod, shown, whole string) {
	k, _, whole := describe(req)
	return k.parts[method], kinds[k.kind].label + wire.Printable(k.parts[name], maxName), whole
}

// InWords is the name of a row for people. Limits select by the name itself, so reports keep that.
func InWords(name string) string {
	if name == kinds[keyName].label {
		return "(all keys)"
	}
	return name
}

// FurtherPage tells whether a request continues a list.
func FurtherPage(req *wire.Request) bool {
	if req.Read == nil {
		return false
	}
	_, from := catalog.PageOf(req.Read.Query)
	return from != ""
}

func describe(req *wire.Request) (k Key, c wire.Counts, subject string) {
	k.parts[token] = req.Token[:min(len(req.Token), maxToken)]
	if !FurtherPage(req) {
		c.Requests = 1
	}
	switch {
	case req.Read != nil:
		k.parts[method] = methodOf(req.Read.Query)
		k.kind, subject = subjectOf(req.Read.Query)
	case req.Procedure != nil:
		k.parts[method] = procedureName(req.Procedure)
	case wire.IsRestore(req.Command):
		k.parts[method], c.Writes = catalog.MethodRestore, 1
	default:
		cmd := req.Subject()
		k.parts[method], c.Writes = methodOf(cmd), 1
		k.kind, subject = subjectOf(cmd)
	}
	if k.parts[name] = subject; k.kind == keyName {
		k.parts[name] = folder(subject)
	}
	if len(k.parts[name]) > maxName {
		k.parts[name] = wire.Several
	}
	c.Bytes = uint64(len(req.Command))
	k.From(&req.Origin)
	return k, c, subject
}

// From makes the key that of another client with the same token.
func (k *Key) From(o *wire.Origin) {
	k.parts[agent], k.parts[address], k.parts[userAgent], k.remote = o.Agent, o.Address, o.UserAgent, o.Remote
	if o.DNS {
		k.parts[method] = "DNS"
	}
}

// Token is the fingerprint of the client's token, or wire.Several.
func (k *Key) Token() string { return k.parts[token] }

// Row describes the key to a reader with some rights, and tells whether they hide its name.
func (k *Key) Row(accessor string, reader *catalog.Rights) (row wire.ClientLoad, hidden bool) {
	p, of := &k.parts, kinds[k.kind]
	shown := wire.Printable(p[name], maxName)
	if k.kind != noName && p[name] != wire.Several && !reader.Allows(of.resource, acl.Read, p[name]) {
		shown, hidden = wire.HiddenName, true
	}
	return wire.ClientLoad{Agent: p[agent], Address: p[address], UserAgent: p[userAgent], Remote: k.remote,
		Accessor: accessor, Method: p[method], Name: of.label + shown}, hidden
}

// clone lets go of the requests that the texts may be parts of.
func (k Key) clone() Key {
	all := strings.Join(k.parts[:], " ")
	for i, p := range k.parts {
		k.parts[i], all = all[:len(p)], all[min(len(p)+1, len(all)):]
	}
	return k
}

var seed = maphash.MakeSeed()

// hashes has one for each part, which includes all that without drops with it.
func (k *Key) hashes() (all [parts]uint64) {
	for i, p := range k.parts {
		all[i] = maphash.String(seed, p) * uint64(2*i+1) // so that swapping two parts changes the sum
	}
	if all[method] += uint64(k.kind); k.remote {
		all[agent] = ^all[agent]
	}
	return all
}

// without has wire.Several in place of some parts.
func (k Key) without(parts []int) Key {
	for _, i := range parts {
		k.parts[i] = wire.Several
		switch i {
		case method:
			k.kind = noName
		case agent:
			k.remote = false
		}
	}
	return k
}

func methodOf(what any) string {
	if _, most := what.(*catalog.KVGetQuery); most {
		return "KVS.Get"
	}
	if all := catalog.MethodsOf(what); len(all) > 0 {
		return all[0]
	}
	return ""
}

// procedureName is Consul's name for the procedures that clients call often.
func procedureName(p wire.Procedure) string {
	switch p.(type) {
	case *wire.CoordinateUpdate:
		return catalog.MethodCoordinate
	case *wire.FireEvent:
		return catalog.MethodEvent
	case *wire.RenewSession:
		return "Session.Renew"
	case *wire.Peers:
		return "Status.Leader"
	case *wire.Login:
		return "ACL.Login"
	case *wire.SignLeaf:
		return "ConnectCA.Sign"
	case *wire.Datacenters:
		return "Catalog.ListDatacenters"
	}
	return "Internal." + reflect.TypeOf(p).Elem().Name()
}

// subjectOf names what a query or a command is about. IDs of sessions, tokens and prepared queries are secrets, so they
// are no names.
func subjectOf(what any) (kind, string) {
	switch v := what.(type) {
	case *catalog.KVGetQuery:
		return keyName, v.Key
	case *catalog.KVListQuery:
		return keyName, v.Prefix
	case *catalog.KVKeysQuery:
		return keyName, v.Prefix
	case *catalog.KVWrite:
		return keyName, v.Key
	case *catalog.WriteWithTTL:
		return keyName, v.Write.Key
	case *catalog.TxnWrite:
		return firstKey(v.Ops)
	case *catalog.TxnQuery:
		return firstKey(v.Ops)
	case *catalog.NearQuery:
		return subjectOf(v.Query)
	case *catalog.SinceQuery:
		return subjectOf(v.Query)
	case *catalog.PeerQuery:
		return subjectOf(v.Query)
	}
	return inCatalog(what)
}

func inCatalog(what any) (kind, string) {
	switch v := what.(type) {
	case *catalog.HealthServiceQuery:
		return serviceName, v.Service
	case *catalog.ServiceNodesQuery:
		return serviceName, v.Service
	case *catalog.ServiceChecksQuery:
		return serviceName, v.Service
	case *catalog.ChainQuery:
		return serviceName, v.Service
	case *catalog.NodeServicesQuery:
		return nodeName, v.Node
	case *catalog.NodeChecksQuery:
		return nodeName, v.Node
	case *catalog.Deregister:
		return nodeName, v.Node
	case *catalog.Register:
		if v.Service != nil {
			return serviceName, v.Service.Service
		}
		return nodeName, v.Node
	case *catalog.FindQuery:
		if strings.Count(v.Name, "-") < 4 { // else it may be an ID
			return queryName, v.Name
		}
	}
	return noName, ""
}

// folder is the first part of a key, with its slash.
func folder(key string) string { return cmp.Or(key[:strings.IndexByte(key, '/')+1], key) }

func firstKey(ops []catalog.TxnOp) (kind, string) {
	if len(ops) == 0 || ops[0].KV == nil {
		return noName, ""
	}
	return keyName, ops[0].KV.Key
}

// Outcome adds what a response says to the counts of its request. size is that of the response in bytes.
func Outcome(c wire.Counts, resp *wire.Response, size int) wire.Counts {
	c.Bytes += uint64(size)
	if code := resp.Code; code == wire.Busy || code == wire.Overloaded || code == wire.Denied {
		c.Refusals = c.Requests // A further page is no request. The agent retries it, so the client sees no refusal.
	}
	return c
}

// Size estimates a response that is never encoded for another agent.
func Size(resp *wire.Response) int {
	const head, name, record = 64, 32, 256
	if resp.Answer == nil {
		return head
	}
	value := resp.Answer.Value
	switch v := value.(type) {
	case *catalog.DirEntry, []*catalog.DirEntry, *catalog.SnapshotPage:
		return wire.AnswerSize(resp.Answer)
	case *catalog.Changes:
		return Size(&wire.Response{Answer: &catalog.Answer{Value: v.Changed}}) + len(v.Removed)*name
	case *catalog.TxnAnswer:
		size := head + len(v.Results)*head
		for i := range v.Results {
			if kv := v.Results[i].KV; kv != nil {
				size += len(kv.Value)
			}
		}
		return size
	case []string:
		return head + len(v)*name
	}
	if all := reflect.ValueOf(value); all.Kind() == reflect.Slice || all.Kind() == reflect.Map {
		return head + all.Len()*record
	}
	return record
}
