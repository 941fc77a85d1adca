package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/internal/some"
)

// moment is the model's state at an index. The model of an undo knows no records: it compares such states.
type moment struct {
	acls    *aclOracle
	entries map[string]ConfigEntry
	undo    bool // an undo has led to it
}

func (m moment) clone() moment {
	return moment{&aclOracle{maps.Clone(m.acls.policies), maps.Clone(m.acls.roles), maps.Clone(m.acls.tokens), 0},
		maps.Clone(m.entries), false}
}

// subjects has the content of each subject, by "KIND ID".
func (m moment) subjects() map[string]string {
	all := map[string]string{}
	for name, e := range m.entries {
		all["entry "+name] = e.Text
	}
	for id, p := range m.acls.policies {
		all["policy "+id] = p.Name + " " + p.Description
	}
	for id, r := range m.acls.roles {
		all["role "+id] = fmt.Sprint(r.Name, r.Policies)
	}
	for id, t := range m.acls.tokens {
		all["token "+id] = fmt.Sprint(t.Policies, t.Roles)
	}
	return all
}

// stored reads the same from a catalog, with the links that queries hide.
func (s *recorded) stored() moment {
	m, r := moment{newACLOracle(), map[string]ConfigEntry{}, false}, &reader{view: s.store}
	eachRecord(r, key(tableConfigEntries), func(e *ConfigEntry) { m.entries[e.Kind+"/"+lower(e.Name)] = *e })
	eachRecord(r, key(tablePolicies), func(p *Policy) { m.acls.policies[p.ID] = *p })
	eachRecord(r, key(tableRoles), func(role *Role) { m.acls.roles[role.ID] = *role })
	eachRecord(r, key(tableTokens), func(t *Token) { m.acls.tokens[t.AccessorID] = *t })
	require.NoError(s, r.err)
	return m
}

// undoModel has the states by index. The last one is being changed.
type undoModel []moment

// undo takes an index back in the last state, or tells why not.
func (ms undoModel) undo(index uint64) (_ HistoryReason, unlinked []string) {
	now, before, after := ms[len(ms)-1], ms[index-1], ms[index]
	var changed []string
	was, became := before.subjects(), after.subjects()
	for _, m := range []map[string]string{was, became} {
		for s := range m {
			if was[s] != became[s] && !slices.Contains(changed, s) {
				changed = append(changed, s)
			}
		}
	}
	switch {
	case len(changed) == 0:
		return HistoryMissing, nil
	case len(changed) > 1 || strings.HasPrefix(changed[0], "token"):
		return HistoryInvalid, nil
	case now.subjects()[changed[0]] != became[changed[0]] || ms[index:].lastWrittenByHand(changed[0]):
		return HistoryChanged, nil
	}
	kind, id, _ := strings.Cut(changed[0], " ")
	policy, isPolicy := before.acls.policies[id]
	role, isRole := before.acls.roles[id]
	lost := func(l Link) bool {
		has := func(m moment) bool { return m.acls.policies[l.ID].ID != "" }
		return !has(now) && slices.ContainsFunc(ms[index:], has)
	}
	switch {
	case kind == "entry":
		bringBack(now.entries, before.entries, id)
	case kind == "policy" && !(isPolicy && now.acls.policyTaken(policy)):
		bringBack(now.acls.policies, before.acls.policies, id)
	case kind == "role" && !(isRole && (now.acls.roleTaken(role) || slices.ContainsFunc(role.Policies, lost))):
		bringBack(now.acls.roles, before.acls.roles, id)
	default:
		return HistoryConflict, nil
	}
	if became[changed[0]] == "" {
		unlinked = ms[index:].unlinked(kind, id)
	}
	return 0, unlinked
}

// lastWrittenByHand tells whether a subject changes after the first state, and the last time not by an undo.
func (ms undoModel) lastWrittenByHand(subject string) bool {
	for i := len(ms) - 1; i > 0; i-- {
		if ms[i].subjects()[subject] != ms[i-1].subjects()[subject] {
			return !ms[i].undo
		}
	}
	return false
}

func bringBack[T any](now, before map[string]T, id string) {
	delete(now, id)
	if v, ok := before[id]; ok {
		now[id] = v
	}
}

// unlinked are the tokens and roles of the last state that lack a link which they have in another.
func (ms undoModel) unlinked(kind, id string) (all []string) {
	for _, holder := range some.ACLIDs {
		for what, links := range map[string]func(moment) []Link{
			"policy role":  func(m moment) []Link { return m.acls.roles[holder].Policies },
			"policy token": func(m moment) []Link { return m.acls.tokens[holder].Policies },
			"role token":   func(m moment) []Link { return m.acls.tokens[holder].Roles },
		} {
			name, concerned := strings.CutPrefix(what+" "+holder, kind+" ")
			linked, now := func(m moment) bool { return hasLink(links(m), id) }, ms[len(ms)-1]
			if concerned && now.subjects()[name] != "" && !linked(now) && slices.ContainsFunc(ms, linked) {
				all = append(all, name)
			}
		}
	}
	return all
}

// drawUndoable draws writes that mostly succeed, and whose subjects often have links.
func drawUndoable(t *rapid.T, m moment, index uint64) Command {
	id, name := pick(t, some.ACLIDs[:2], "id"), pick(t, []string{"one", "two", "three"}, "name")
	links := func(ids []string) (all []Link) {
		for _, id := range ids {
			if rapid.IntRange(0, 3).Draw(t, "link") < 3 {
				all = append(all, Link{ID: id})
			}
		}
		return all
	}
	grants := Grants{Policies: links(slices.Sorted(maps.Keys(m.acls.policies)))}
	absent := func(kind string) bool { return m.subjects()[kind+" "+id] == "" }
	token := Token{AccessorID: id, SecretID: some.Secret(id), Grants: grants,
		Roles: links(slices.Sorted(maps.Keys(m.acls.roles)))}
	return pick(t, []Command{
		&WritePolicy{Policy{ID: id, Name: name, Description: pick(t, []string{"a", "b"}, "text")}, absent("policy")},
		&WriteRole{Role{ID: id, Name: name, Grants: grants}, absent("role")}, &WriteToken{token, absent("token")},
		&DeletePolicy{id}, &DeleteRole{id}, drawEntryChange(t, index), &DeleteToken{id},
	}, "command")
}

func TestUndoAgainstStates(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := newRecorded(t)
		ms := undoModel{s.stored(), s.stored()}
		for range rapid.IntRange(30, 60).Draw(t, "commands") {
			now, index := ms[s.index].clone(), s.index+1
			if ms = append(ms, now); index < 4 || rapid.IntRange(0, 2).Draw(t, "undo") < 2 {
				cmd := drawUndoable(t, now, index)
				if _, _, known := now.acls.apply(index, cmd); !known {
					maps.Copy(now.entries, s.stored().entries) // for the indexes that an undo gave them
					applyEntryChange(now.entries, index, cmd)
				}
				s.do(cmd)
			} else {
				at := index - rapid.Uint64Range(1, min(index-2, 12)).Draw(t, "back")
				reason, unlinked := ms.undo(at)
				done := s.undo(at)
				ms[len(ms)-1].undo = true
				require.Equal(t, reason, done.reason(), "%+v", done.Error)
				for _, u := range done.Unlinked {
					require.Contains(t, unlinked, u.Kind+" "+u.ID)
				}
				require.EqualValues(t, len(unlinked), done.UnlinkedCount)
			}
			require.Equal(t, now.subjects(), s.stored().subjects())
		}
	})
}

var namedLink = regexp.MustCompile(`(\{"ID":"[^"]*"),"Name":"[^"]*"\}`)

// withoutLinkNames leaves only the IDs of links. Their names are those at the time of the read.
func withoutLinkNames(value []byte) string { return namedLink.ReplaceAllString(string(value), "$1}") }

// At first a record's new value is in the state. Later it has to be found in a row, and must be the same.
func TestNewValuesAreWhatWasReadThen(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, o := newRecorded(t), newOracle()
		var then []*HistoryRecord
		lossy := rapid.Bool().Draw(t, "lossy")
		for range rapid.IntRange(1, 50).Draw(t, "commands") {
			var cmd Command
			switch n := rapid.IntRange(0, 9).Draw(t, "sort"); {
			case n == 9 && lossy:
				cmd = pick(t, []Command{historyEntry(t, `,"ExcludePrefixes":["a"]`), historyEntry(t, ""),
					&PurgeHistory{pick(t, HistoryKinds[:6], "kind"), KeyScope{Prefix: true}}}, "loss")
			case n > 6:
				cmd = drawUndoable(t, s.stored(), s.index+1)
			default:
				cmd = drawCommand(t, o, s.index+1)
			}
			s.do(cmd)
			records := s.page(HistoryQuery{From: Moment{Index: s.index}, Diff: true}).Records
			for i, r := range records {
				hasNew := !slices.Contains([]string{"delete", "delete-tree", "purge"}, r.Op)
				require.Equal(t, hasNew, r.New != nil, "%+v", r)
				again := func(later *HistoryRecord) bool { return strings.HasPrefix(r.Name, later.Name) }
				if r.Kind == "key" && hasNew && !slices.ContainsFunc(records[i+1:], again) {
					want, _ := json.Marshal(s.run(t, &KVGetQuery{Key: r.Name}).Value)
					require.JSONEq(t, string(want), string(r.New))
				}
			}
			then = append(then, records...)
		}
		q := HistoryQuery{From: Moment{Index: 2}, Diff: true, Limit: pick(t, []int{1, 3, 1000}, "limit")}
		for more := true; more; {
			p := s.page(q)
			for _, r := range p.Records {
				if !lossy || r.NewOmitted == "" {
					require.Equal(t, withoutLinkNames(then[0].New), withoutLinkNames(r.New), "%+v", r)
				}
				then = then[1:]
			}
			q.After, more = p.Last, p.More
		}
		require.Empty(t, then)
	})
}
