package formats

import (
	"bytes"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/catalog/userevent"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/swim"
	"concord/wire/swimwire"
)

// named gives each value, filled, the name of its type.
func named[T any](values []T) map[string]*T {
	all := map[string]*T{}
	for _, v := range values {
		all[reflect.TypeOf(v).Elem().Name()] = filled(&v)
	}
	return all
}

// one is an example that needs no name of its own.
func one[T any](v *T) map[string]*T { return map[string]*T{"example": filled(v)} }

func txnAnswer() *catalog.TxnAnswer {
	return filled(&catalog.TxnAnswer{Results: []catalog.TxnResult{
		*filled(&catalog.TxnResult{}, "Node", "Service", "Check"),
		*filled(&catalog.TxnResult{}, "KV"),
	}})
}

func TestCommands(t *testing.T) {
	t.Parallel()
	encode := func(p []byte, c *catalog.Command) []byte { return wire.AppendCommand(p, *c) }
	all := named(catalog.Commands())
	(*all["Guarded"]).(*catalog.Guarded).Command = &catalog.DestroySession{ID: "session"}
	check(t, "messages/commands.txt", encode, wire.DecodeCommand, all)
	check(t, "messages/levels.txt", wire.AppendLevels, wire.DecodeLevels, map[string]*wire.Levels{
		"record": {Allowed: level.Concord3, Servers: []wire.ServerLevel{{ID: "id", Level: 200}}},
		"final":  {Allowed: level.Concord3, Final: true}})
	check(t, "messages/restore.txt", wire.AppendRestore, wire.DecodeRestore, map[string]*wire.Restore{
		"chunk":   {Step: wire.RestoreChunk, ID: "id", Seq: 2, Data: []byte("records")},
		"end":     {Step: wire.RestoreEnd, ID: "id", Seq: 3, Checksum: 1 << 31, Index: 300},
		"decided": {Step: wire.RestoreEnd, ID: "id", Checked: true, Initial: true, ReviveTokens: true, Rebuilds: 200},
		"related": {Step: wire.RestoreEnd, ID: "id", Foreign: true, Rewinds: 200}})
}

// numberedSince is how many examples of commands were there before fields got numbers.
const numberedSince = 50

// TestNewFieldsHaveNumbers: a server that skips a field of a command may do something else than the others. The number
// keeps the command from it (agent/node/upgrade).
func TestNewFieldsHaveNumbers(t *testing.T) {
	t.Parallel()
	last := map[string]uint8{}
	for i, e := range load(t, path("messages/commands.txt")) {
		number := wire.CommandKind(e.encoded)
		if before, older := last[e.name]; older && i >= numberedSince {
			require.Greater(t, number, before, "%s has new fields without a number: give them the next one in "+
				"catalog/core_kinds.go, put c.Since(NUMBER) before them, remove the example from %s, and use -update", e.name,
				path("messages/commands.txt"))
		}
		last[e.name] = number
	}
}

func TestRequests(t *testing.T) {
	t.Parallel()
	all := map[string]*wire.Request{"Command": filled(&wire.Request{}, "Read", "Procedure", "Canceled"),
		"Canceled": {ID: 7, Canceled: []uint64{1, 1 << 63}}}
	for name, q := range named(catalog.Queries()) {
		if near, ok := (*q).(*catalog.NearQuery); ok {
			near.Query = &catalog.NodesQuery{}
		}
		if since, ok := (*q).(*catalog.SinceQuery); ok {
			since.Query = &catalog.NodesQuery{}
		}
		if peer, ok := (*q).(*catalog.PeerQuery); ok {
			peer.Query = &catalog.NodesQuery{}
		}
		read := filled(&wire.Read{Query: *q, Consistency: wire.Stale})
		if _, failsOver := (*q).(*catalog.HealthServiceQuery); !failsOver {
			read.FailoverFrom = ""
		}
		_, read.ForWrite = (*q).(*catalog.NodeChecksQuery)
		all["Read "+name] = &wire.Request{ID: 7, Read: read}
	}
	for _, p := range wire.Procedures() {
		arguments := reflect.ValueOf(p).Elem()
		new(filler).fill("arguments", arguments)
		all[arguments.Type().Name()] = &wire.Request{ID: 7, Procedure: p}
	}
	check(t, "messages/requests.txt", wire.AppendRequest, wire.DecodeRequest, all)
}

func answers() map[string]any {
	return map[string]any{
		"nodes":            []*catalog.Node{filled(&catalog.Node{})},
		"services":         map[string][]string{"web": {"a", "b"}, "db": {}},
		"service nodes":    []*catalog.ServiceNode{filled(&catalog.ServiceNode{})},
		"node services":    filled(&catalog.NodeServices{}),
		"no node services": (*catalog.NodeServices)(nil),
		"checks":           []*catalog.HealthCheck{filled(&catalog.HealthCheck{}), {CheckID: "plain"}},
		"checked services": []*catalog.CheckServiceNode{filled(&catalog.CheckServiceNode{})},
		"entry":            filled(&catalog.DirEntry{}),
		"no entry":         (*catalog.DirEntry)(nil),
		"entries":          []*catalog.DirEntry{filled(&catalog.DirEntry{})},
		"keys":             []string{"a", "b/"},
		"autopilot":        filled(&catalog.AutopilotConfig{}),
		"snapshot page":    filled(&catalog.SnapshotPage{}),
		"transaction":      txnAnswer(),
		"coordinates":      []*catalog.Coordinate{filled(&catalog.Coordinate{})},
		"prepared queries": []*catalog.PreparedQuery{filled(&catalog.PreparedQuery{})},
		"sessions":         []*catalog.Session{filled(&catalog.Session{})},
		"TTLs of keys":     []*catalog.KeyTTL{filled(&catalog.KeyTTL{})},
		"authority":        filled(&catalog.Authority{}),
		"authority config": filled(&catalog.AuthorityConfig{}),
		"roots":            []*catalog.Root{filled(&catalog.Root{})},
		"overview":         []*catalog.NodeOverview{filled(&catalog.NodeOverview{})},
		"history config":   filled(&catalog.HistoryConfig{}),
		"history status":   filled(&catalog.HistoryStatus{}),
		"history":          filled(&catalog.HistoryPage{}, "Old", "New", "Definition"),
		"undone":           filled(&catalog.Undone{}, "Old", "New"),
		"backups":          filled(&catalog.Backups{}),
		"past keys":        filled(&catalog.PastKeys{}),
		"reverted":         filled(&catalog.Reverted{}),
		"purged":           filled(&catalog.Purged{}),
		"usage":            filled(&catalog.Usage{}),
		"lock delays":      []*catalog.LockDelay{filled(&catalog.LockDelay{})},
		"rights":           filled(&catalog.Rights{}, "may"),
		"tokens":           []*catalog.Token{filled(&catalog.Token{})},
		"policies":         []*catalog.Policy{filled(&catalog.Policy{})},
		"roles":            []*catalog.Role{filled(&catalog.Role{})},
		"changes of ACLs":  filled(&catalog.ACLChanges{}),
		"auth methods":     []*catalog.AuthMethod{filled(&catalog.AuthMethod{})},
		"binding rules":    []*catalog.BindingRule{filled(&catalog.BindingRule{})},
		"changes":          &catalog.Changes{Since: 299, Changed: []string{"a"}, Removed: []catalog.Removed{*filled(&catalog.Removed{})}},
		"config entries":   []*catalog.ConfigEntry{filled(&catalog.ConfigEntry{})},
		"config changes":   filled(&catalog.ConfigChanges{}),
		"intentions":       []*catalog.Intention{filled(&catalog.Intention{})},
		"chain":            filled(&catalog.CompiledChain{}),
		"gateway services": []*catalog.GatewayService{filled(&catalog.GatewayService{})},
		"peerings":         []*catalog.Peering{filled(&catalog.Peering{})},
		"exports":          []*catalog.Exported{filled(&catalog.Exported{})},
		"imports":          []*catalog.Imported{filled(&catalog.Imported{})},
		"trusts":           []*catalog.Trust{filled(&catalog.Trust{})},
	}
}

func replies() map[string]*wire.Reply {
	return map[string]*wire.Reply{
		"nothing":     {},
		"servers":     {Servers: []wire.RaftServer{*filled(&wire.RaftServer{})}, Index: 300},
		"health":      {Health: filled(&autopilot.Health{})},
		"datacenters": {Datacenters: []string{"dc1", "dc2"}},
		"maps":        {Maps: []catalog.DatacenterMap{*filled(&catalog.DatacenterMap{})}},
		"keyring":     {Keyring: []byte("sealed")},
		"URL":         {URL: "https://id.example"},
		"replication": {Replication: filled(&wire.Replication{})},
		"entries":     {ConfigReplication: filled(&wire.Replication{})},
		"token":       {Token: "token"},
		"upgrade":     {Level: 200, Upgrade: filled(&wire.Upgrade{})},
		"writes":      {Writes: []wire.WriteID{{1, 15: 255}}},
		"links":       {Links: []wire.PeerLink{*filled(&wire.PeerLink{})}},
	}
}

func TestResponses(t *testing.T) {
	t.Parallel()
	all := map[string]*wire.Response{
		"Refusal": filled(&wire.Response{Code: wire.Refused}, "Result", "Answer", "Reply"),
		"Result":  {ID: 7, Result: filled(&catalog.Result{}, "Txn", "Record")},
		"Record": {ID: 7, Result: &catalog.Result{OK: true, Index: 300, Record: &catalog.Answer{Index: 300,
			Value: []*catalog.Role{filled(&catalog.Role{})}}}},
		"Transaction": {ID: 7, Result: &catalog.Result{Index: 300, Txn: txnAnswer()}},
	}
	for name, value := range answers() {
		all["Answer "+name] = &wire.Response{ID: 7, Answer: &catalog.Answer{Index: 300, Value: value}}
	}
	for name, reply := range replies() {
		all["Reply "+name] = &wire.Response{ID: 7, Reply: reply}
	}
	check(t, "messages/responses.txt", wire.AppendResponse, wire.DecodeResponse, all)
}

func TestRaftMessages(t *testing.T) {
	t.Parallel()
	all := map[string]*raft.Message{}
	for kind := raft.MsgPreVote; kind <= raft.MsgWitness; kind++ {
		m, but := &raft.Message{Type: kind}, []string{"Entries", "Snapshot", "Cursor", "Chunk", "Next", "Done"}
		switch kind {
		case raft.MsgAppend:
			m.Entries = []raft.Entry{{Index: 4, Term: 5, Type: raft.EntryNoop},
				{Index: 5, Term: 6, Type: raft.EntryCommand, Data: []byte("data")},
				*filled(&raft.Entry{Type: raft.EntryConfig}, "Data")}
		case raft.MsgSnapshot:
			but = but[:1]
		}
		all[fmt.Sprintf("%02d", kind)] = filled(m, but...)
	}
	check(t, "messages/raft.txt", wire.AppendRaft, wire.DecodeRaft, all)
}

func TestGossip(t *testing.T) {
	t.Parallel()
	all := map[string]*swim.Packet{"everything": filled(&swim.Packet{Message: *filled(&swim.Message{})}, "Message")}
	all["everything"].Addr = netip.AddrPort{} // the network tells it
	for kind := swim.MsgPing; kind <= swim.MsgBuckets; kind++ {
		m := swim.Message{Type: kind, Seq: 300, From: "a", Target: "b", Coordinate: []byte("place")}
		all[fmt.Sprintf("%02d", kind)] = &swim.Packet{Message: m}
	}
	check(t, "messages/gossip.txt", wire.AppendPacket, wire.DecodePacket, all)
	check(t, "messages/event.txt", wire.AppendEvent, wire.DecodeEvent, one(&userevent.Event{}))
}

func TestKeyMessages(t *testing.T) {
	t.Parallel()
	check(t, "messages/key-query.txt", swimwire.AppendKeyQuery, swimwire.DecodeKeyQuery, one(&swimwire.KeyQuery{}))
	check(t, "messages/key-reply.txt", swimwire.AppendKeyReply, swimwire.DecodeKeyReply, one(&swimwire.KeyReply{}))
	check(t, "messages/keyring-request.txt", wire.AppendKeyringRequest, wire.DecodeKeyringRequest,
		one(&wire.KeyringRequest{}))
	check(t, "messages/keyring-answer.txt", wire.AppendKeyringAnswer, wire.DecodeKeyringAnswer,
		one(&wire.KeyringAnswer{}))
}

// TestEachAnswerHasAnExample takes two answers that differ only in the number of their kind, and tries all other
// numbers. If one can be read, it must be in an example.
func TestEachAnswerHasAnExample(t *testing.T) {
	t.Parallel()
	encode := func(value any) []byte {
		return wire.AppendResponse(nil, &wire.Response{ID: 7, Answer: &catalog.Answer{Index: 300, Value: value}})
	}
	answer, other, at := encode([]string{}), encode([]*catalog.Node{}), 0
	for answer[at] == other[at] {
		at++
	}
	there := map[byte]bool{}
	for _, e := range load(t, path("messages/responses.txt")) {
		if bytes.HasPrefix(e.encoded, answer[:at]) {
			there[e.encoded[at]] = true
		}
	}
	require.Greater(t, len(there), 5)
	for kind := range byte(128) {
		answer[at] = kind
		_, err := wire.DecodeResponse(answer)
		unknown := err != nil && strings.Contains(err.Error(), "unknown kind")
		require.Equal(t, !unknown, there[kind], "there is no example of kind %d", kind)
	}
}
