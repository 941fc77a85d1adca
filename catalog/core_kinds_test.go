package catalog

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/internal/some"
	"concord/swim/coordinate"
)

// kindsOf names the types of values, each once.
func kindsOf[T any](values []T) (names []string) {
	for _, v := range values {
		if name := reflect.TypeOf(v).Elem().Name(); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// TestEveryKindHasANumber looks for the methods that make a command or query.
func TestEveryKindHasANumber(t *testing.T) {
	t.Parallel()
	method := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*(\w+)\) (apply|run)\(\w* ?\*(?:applier|reader)\)`)
	found := map[string][]string{}
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range method.FindAllSubmatch(source, -1) {
			found[string(m[2])] = append(found[string(m[2])], string(m[1]))
		}
	}
	require.ElementsMatch(t, found["apply"], kindsOf(Commands()))
	inNoMessage := []string{"Replay", "Trial", "Rehearsal", "Weighing", "Preflight", "ContentsQuery"}
	require.ElementsMatch(t, found["run"], append(kindsOf(Queries()), inNoMessage...))
}

// unchecked are kinds that this oracle does not know. TestLoginsAgainstMaps and TestConfigEntriesAgainstMaps have their
// own. TestGatewaysAreBound looks at gateways, TestIntentionsAgainstOracle at intentions, TestChainsCompile at chains,
// and TestGatewaysLead at the services of gateways. TestPeeringsAgainstMaps looks at peerings, and
// TestTrustHasOneOwner at how their services are known.
var unchecked = []string{"WriteAuthMethod", "DeleteAuthMethod", "WriteBindingRule", "DeleteBindingRule", "Login",
	"Logout",
	"AuthMethodsQuery", "BindingRulesQuery",
	"WriteConfigEntry", "DeleteConfigEntry", "CopyConfigEntries", "ConfigEntriesQuery", "ConfigChangesQuery",
	"BindGateways", "BindingsQuery", "IntentionsQuery", "ChainQuery",
	"GatewayServicesQuery", "AssignAddresses", "SetVirtualRanges", "VirtualRangesQuery",
	"WritePeering", "DeletePeering", "WriteImported", "PeeringsQuery", "ExportedQuery", "ExportQuery", "ImportedQuery",
	"PeerQuery", "RoutingQuery", "WriteTrust", "TrustQuery", "MeshGatewaysQuery", "InitialTokensQuery",
	"UseTokens", // TestUsesAreRecordedHourly
	// history_test.go compares these with earlier reads.
	"TendHistory", "RevertKeys", "PurgeHistory", "HistoryConfigQuery", "HistoryStatusQuery", "HistoryQuery", "PastQuery",
	"RevertQuery",
	"NoteBackup", "BackupsQuery", // TestAScheduledBackupBecomesOverdue
	"Undo", // TestUndoAgainstStates
}

// TestEveryKindIsChecked: the oracle answers each kind of command and query.
func TestEveryKindIsChecked(t *testing.T) {
	t.Parallel()
	var drawn []Command
	asked := append(slices.Concat(CoreQueries(), ACLQueries()),
		&SnapshotQuery{}) // the keeper of the state answers that one
	for i := range 300 {
		drawn = append(drawn, rapid.Custom(func(t *rapid.T) Command { return drawCommand(t, newOracle(), 10) }).Example(i))
		drawn = append(drawn, rapid.Custom(func(t *rapid.T) Command { return drawACL(t, newOracle(), 10) }).Example(i))
	}
	asked = append(asked, rapid.Custom(func(t *rapid.T) []Query { return drawQueries(t, newOracle(), 10) }).Example()...)
	left := func(name string) bool { return slices.Contains(unchecked, name) }
	require.Subset(t, kindsOf(drawn), slices.DeleteFunc(kindsOf(Commands()), left))
	require.Subset(t, kindsOf(asked), slices.DeleteFunc(kindsOf(Queries()), left))
}

// TestKeptAnswersCanBeDropped: without topics, the cache would never learn that an answer is old.
func TestKeptAnswersCanBeDropped(t *testing.T) {
	t.Parallel()
	for _, q := range slices.Concat(CoreQueries(), ACLQueries()) {
		require.NotEmpty(t, q.topics(), "%#v", q)
	}
	watched := kindsOf(slices.Concat(CoreQueries(), ACLQueries()))
	for _, q := range Queries() {
		if q.effort() == Kept && !slices.Contains(unchecked, kindsOf([]Query{q})[0]) {
			require.Subset(t, watched, kindsOf([]Query{q}))
		}
	}
}

// TestEveryTableIsTakenOver fills all tables. TestCheckRecord takes over their rows.
func TestEveryTableIsTakenOver(t *testing.T) {
	t.Parallel()
	m := newMachine()
	r := withService("n", "web", "tag")
	r.ID, r.Check, r.Service.Connect.Native = some.NodeIDs[2], &HealthCheck{CheckID: "c", Type: typeSession}, true
	r.Check.Definition.Probe = &Probe{SessionName: "s"}
	place := Coordinate{Node: "n", Coord: coordinate.New()}
	for i, c := range []Command{r, &UpdateCoordinates{[]Coordinate{place}}, &SetAutopilot{}, &KVWrite{Op: KVSet, Key: "a"},
		&NoteBackup{Interval: time.Hour},
		&KVWrite{Op: KVSet, Key: "b"}, &KVWrite{Op: KVDelete, Key: "a"},
		&CreateSession{Session{ID: idA, Node: "n", Behavior: BehaviorRelease}},
		&KVWrite{Op: KVLock, Key: "b", Session: idA},
		&CreateSession{Session{ID: idB, Node: "n", Behavior: BehaviorRelease, LockDelay: 1}},
		&KVWrite{Op: KVLock, Key: "c", Session: idB}, &DestroySession{idB},
		&WriteWithTTL{KVWrite{Op: KVSet, Key: "d"}, time.Hour},
		&WriteQuery{Query: PreparedQuery{ID: idA, Name: "q"}}, &WritePolicy{Policy{ID: idA, Name: "p"}, true},
		&WriteRole{Role{ID: idA, Name: "r"}, true}, &WriteToken{Token{AccessorID: idA, SecretID: idB}, true},
		historyEntry(t, ""),
		&Guarded{Client: Client{Token: Fingerprint(idB)}, Time: dawn, Command: &UseTokens{[]string{Fingerprint(idB)}}},
		historyEntry(t, `,"Enabled":false`),
		&WriteAuthMethod{AuthMethod{Name: "m"}}, &WriteBindingRule{BindingRule{ID: idA, AuthMethod: "m"}, true},
		&WriteAuthority{Authority{ID: "a", PrivateKey: "k", RootCert: "c", Config: &AuthorityConfig{},
			Roots: []*Root{{ID: "r", Active: true}}}},
		&WriteConfigEntry{Entry: ConfigEntry{Kind: "service-resolver", Name: "web",
			Text: `{"Kind":"service-resolver","Redirect":{"Service":"db"}}`}},
		&WritePeering{aPeering}, &WriteImported{idA, Imported{Peer: "east", Service: "web", Instances: webAbroad(1)}},
		&AssignAddresses{Service: "web", Addresses: []string{"fd00::1"}},
		meshGateway("gw", "gw"), &Deregister{Node: "n", ServiceID: "gw"}} {
		m.apply(t, uint64(i+1), c)
	}
	listed := 0
	for table, row := range tables {
		require.Equal(t, row != nil, len(m.dump(t, byte(table), byte(table+1))) > 0, "%#x", table)
		if row != nil {
			listed++
		}
	}
	keys, err := os.ReadFile("core_keys.go")
	require.NoError(t, err)
	require.Len(t, regexp.MustCompile(`\ttable\w+ +byte = `).FindAll(keys, -1), listed,
		"a table of core_keys.go is not in the list")
}
