package agenttest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/entry"
)

const (
	newID     = "9d1e6c52-7a0d-4f3e-9c11-5d2f8a6b9e71"
	newSecret = "9d1e6c52-7a0d-4f3e-9c11-5d2f8a6b9e72"
)

// query reads the state directly.
func query[T any](s *largeState, q catalog.Query) T {
	answer, err := catalog.Run(s.meter.Store, q)
	require.NoError(s.w, err)
	return answer.Value.(T)
}

// costlyCommands are the forms of each kind of command that touch the most, also of those that only leaders propose.
func (s *largeState) costlyCommands() []catalog.Command {
	return slices.Concat(s.keyCommands(), s.catalogCommands(), s.aclCommands(), s.meshCommands())
}

func (s *largeState) keyCommands() []catalog.Command {
	index, err := strconv.ParseUint(s.values["before"], 10, 64)
	require.NoError(s.w, err)
	before := catalog.Moment{Index: index}
	var deletions, trees []catalog.TxnOp
	for i := range catalog.MaxTxnOps {
		deletions = append(deletions, catalog.TxnOp{Verb: catalog.TxnDelete,
			KV: &catalog.DirEntry{Key: fmt.Sprintf("large/%05d", i)}})
		trees = append(trees, catalog.TxnOp{Verb: catalog.TxnDeleteTree,
			KV: &catalog.DirEntry{Key: fmt.Sprintf("large/%04d", i)}})
	}
	end := new(catalog.EndKeys)
	for _, t := range query[[]*catalog.KeyTTL](s, &catalog.KeyTTLsQuery{}) {
		end.Keys = append(end.Keys, *t)
	}
	return []catalog.Command{
		&catalog.KVWrite{Op: catalog.KVDeleteTree},
		&catalog.KVWrite{Op: catalog.KVDeleteTree, Key: "own/"},
		&catalog.WriteWithTTL{Write: catalog.KVWrite{Op: catalog.KVSet, Key: "large/00000"}, TTL: time.Hour},
		&catalog.TxnWrite{Ops: deletions},
		&catalog.TxnWrite{Ops: trees},
		end,
		&catalog.EndLockDelays{Delays: make([]catalog.LockDelay, catalog.MaxLockDelays)},
		&catalog.RevertKeys{Scope: catalog.KeyScope{Prefix: true}, At: before},
		&catalog.PurgeHistory{Kind: "key", Names: catalog.KeyScope{Prefix: true}},
		&catalog.TendHistory{Elected: true},
	}
}

func (s *largeState) catalogCommands() []catalog.Command {
	busy := s.values["busy"]
	place := catalog.Coordinate{Node: busy}
	place.Coord.Error, place.Coord.Height = 1, 1
	places := new(catalog.UpdateCoordinates)
	for i := range catalog.MaxCoordinates {
		place.Node = fmt.Sprint("node", i)
		places.Updates = append(places.Updates, place)
	}
	return []catalog.Command{
		&catalog.Register{Node: busy, Address: "10.9.0.5"},
		&catalog.Deregister{Node: busy},
		places,
		&catalog.SetAutopilot{},
		&catalog.NoteBackup{Index: 1},
		&catalog.CreateSession{Session: catalog.Session{ID: newID, Node: busy, Behavior: catalog.BehaviorDelete}},
		&catalog.DestroySession{ID: s.values["holder"]},
		&catalog.WriteQuery{Query: catalog.PreparedQuery{ID: newID, Name: "own",
			Service: catalog.ServiceQuery{Service: "own"}}},
		&catalog.DeleteQuery{ID: s.values["query"]},
	}
}

func (s *largeState) aclCommands() []catalog.Command {
	token := catalog.Token{AccessorID: newID, SecretID: newSecret}
	login := token
	login.AuthMethod = "ci"
	method := query[[]*catalog.AuthMethod](s, &catalog.AuthMethodsQuery{})[0]
	end, uses := new(catalog.EndTokens), new(catalog.UseTokens)
	for i, t := range query[[]*catalog.Token](s, &catalog.TokensQuery{}) {
		if end.Accessors = append(end.Accessors, t.AccessorID); i < catalog.MaxTokenUses {
			uses.Fingerprints = append(uses.Fingerprints, catalog.Fingerprint(t.SecretID))
		}
	}
	policy := *query[[]*catalog.Policy](s, &catalog.PoliciesQuery{ID: s.values["policy"]})[0]
	return []catalog.Command{
		&catalog.StartACL{Tokens: []catalog.Token{token}},
		&catalog.BootstrapACL{Token: token, Reset: s.resetIndex()},
		&catalog.WriteToken{Token: token, Create: true},
		&catalog.DeleteToken{AccessorID: s.values["token"]},
		end,
		uses,
		&catalog.WritePolicy{Policy: policy},
		&catalog.DeletePolicy{ID: policy.ID},
		&catalog.WriteRole{Role: catalog.Role{ID: newID, Name: "new"}, Create: true},
		&catalog.DeleteRole{ID: s.values["role"]},
		&catalog.CopyACL{Tokens: true},
		&catalog.WriteAuthMethod{Method: *method},
		&catalog.DeleteAuthMethod{Name: "ci"},
		&catalog.WriteBindingRule{Rule: catalog.BindingRule{ID: newID, AuthMethod: "ci"}, Create: true},
		&catalog.DeleteBindingRule{ID: s.values["rule"]},
		&catalog.Login{Token: login, MethodIndex: method.ModifyIndex, Roles: []string{"role0"}},
		&catalog.Logout{},
	}
}

// resetIndex is what a refused bootstrap says that the next one needs.
func (s *largeState) resetIndex() (index uint64) {
	_, after, _ := strings.Cut(s.Try("PUT", "/v1/acl/bootstrap", "").Body, "reset index: ")
	_, err := fmt.Sscanf(after, "%d", &index)
	require.NoError(s.w, err)
	return index
}

func (s *largeState) meshCommands() []catalog.Command {
	defaults, err := entry.Read("proxy-defaults", `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`)
	require.NoError(s.w, err)
	global, err := catalog.NewConfigEntry(defaults)
	require.NoError(s.w, err)
	peering := *query[[]*catalog.Peering](s, &catalog.PeeringsQuery{})[0]
	imported := catalog.Imported{Peer: "east", Service: "web",
		Instances: query[[]*catalog.CheckServiceNode](s, &catalog.HealthServiceQuery{Service: "web"})}
	early, err := strconv.ParseUint(s.values["early"], 10, 64)
	require.NoError(s.w, err)
	return []catalog.Command{
		&catalog.Undo{Index: early},
		&catalog.WriteAuthority{Authority: *query[*catalog.Authority](s, &catalog.AuthorityQuery{})},
		&catalog.WriteConfigEntry{Entry: *global},
		&catalog.DeleteConfigEntry{Kind: "terminating-gateway", Name: "exit"},
		&catalog.CopyConfigEntries{},
		&catalog.BindGateways{Entries: []catalog.ConfigEntry{*global}},
		&catalog.AssignAddresses{Service: "web", Addresses: []string{"192.0.2.1"}},
		&catalog.SetVirtualRanges{Ranges: catalog.VirtualRanges{IPv4: "241.0.0.0/16"}},
		&catalog.WritePeering{Peering: peering},
		&catalog.DeletePeering{Name: "east"},
		&catalog.WriteImported{PeeringID: peering.ID, Imported: imported},
		&catalog.WriteTrust{PeeringID: peering.ID,
			Trust: catalog.Trust{Peer: "east", Domain: "a.consul", Roots: []string{"a"}}},
	}
}
