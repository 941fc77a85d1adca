package catalog

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func accessorOf(i int) string { return fmt.Sprintf("%08x-0000-4000-8000-00000000000a", i) }
func keptSecret(i int) string { return fmt.Sprintf("%08x-0000-4000-8000-00000000000b", i) }

// aclPage reads a page of some records, as agent/node/machine does.
func aclPage(m *machine, cursor []byte, records int) *SnapshotPage {
	lo, hi := (&SnapshotQuery{ACLs: true}).Range()
	if cursor != nil {
		lo = cursor
	}
	p := &SnapshotPage{Index: 7}
	_ = m.store.Scan(lo, hi, func(k, v []byte) bool {
		if records--; records < 0 {
			p.Next = bytes.Clone(k)
			return false
		}
		p.Records = AppendRecord(p.Records, k, v)
		return true
	})
	return p
}

// compared returns the commands that make a copy the same.
func compared(t *testing.T, theirs, mine *machine) []*CopyACL {
	c := &ACLComparison{}
	for {
		their, cursor, more := c.Wants()
		if !more {
			break
		}
		from, records := mine, 100
		if their {
			from, records = theirs, 70
		}
		c.Add(their, aclPage(from, cursor, records))
	}
	commands, err := c.Commands()
	require.NoError(t, err)
	require.EqualValues(t, 7, c.Index)
	return commands
}

func TestPagesOfDifferentStatesAreNotCompared(t *testing.T) {
	t.Parallel()
	m := newMachine()
	m.apply(t, 1, &CopyACL{Part: true, ACLChanges: ACLChanges{Policies: []Policy{{ID: accessorOf(1), Name: "a"},
		{ID: accessorOf(2), Name: "b"}}}})
	for _, changing := range []bool{false, true} {
		c := &ACLComparison{}
		for theirs, cursor, more := c.Wants(); more; theirs, cursor, more = c.Wants() {
			page := aclPage(m, cursor, 1)
			if theirs == changing && cursor != nil {
				page.Index++
			}
			c.Add(theirs, page)
		}
		_, err := c.Commands()
		require.ErrorContains(t, err, "different states")
	}
}

// A copy becomes the same in steps. At each of them a token may do what it could before, or what it can do in the end,
// or nothing.
func TestCopiesNeverAllowMore(t *testing.T) {
	t.Parallel()
	const many = maxCopied + 500
	theirs, mine := newMachine(), newMachine()
	policy := func(id int, text string) Policy {
		return Policy{ID: accessorOf(id), Name: fmt.Sprint("p", id), Description: text}
	}
	token := func(i, policy int) Token {
		return Token{AccessorID: accessorOf(i), SecretID: keptSecret(i), Grants: Grants{Policies: []Link{{ID: accessorOf(policy)}}}}
	}
	write := func(m *machine, text string, tokens ...Token) {
		m.apply(t, 1, &CopyACL{Part: true, ACLChanges: ACLChanges{Policies: []Policy{policy(1, text), policy(2, text)},
			Tokens: tokens}})
	}
	var before, after []Token
	for i := range many {
		before, after = append(before, token(100+i, 1)), append(after, token(100+i, 2))
	}
	before = append(before, token(5000, 1))
	local := token(6000, 1)
	local.Local = true
	write(mine, "old", append(before, local)...)
	write(theirs, "new", after...)
	may := func(secret int) string { // the policy of a token, and its version
		found := mine.run(t, &TokensQuery{Secret: Fingerprint(keptSecret(secret))}).Value.([]*Token)
		if len(found) == 0 {
			return ""
		}
		p := mine.run(t, &PoliciesQuery{ID: found[0].Policies[0].ID}).Value.([]*Policy)
		return p[0].Name + " " + p[0].Description
	}
	commands := compared(t, theirs, mine)
	require.Len(t, commands, 2+1+2)
	for i, c := range commands {
		mine.apply(t, uint64(10+i), c)
		for _, secret := range []int{100, 100 + many/2, 100 + many - 1} {
			require.Contains(t, []string{"", "p1 old", "p2 new"}, may(secret), "after command %d", i)
		}
	}
	require.Equal(t, "p2 new", may(100))
	require.Empty(t, may(5000), "it is gone there")
	require.Equal(t, "p1 new", may(6000), "local tokens stay")
	same := compared(t, theirs, mine)
	require.Len(t, same, 1)
	require.Empty(t, same[0].ACLChanges.Tokens)
	require.Empty(t, same[0].Policies)
	require.Empty(t, same[0].Gone)
}

// Brief changes name the deleted tokens, as long as anybody remembers them.
func TestBriefChanges(t *testing.T) {
	t.Parallel()
	m := newMachine()
	tokens := func(from, to int) (all []Token) {
		for i := from; i < to; i++ {
			all = append(all, Token{AccessorID: accessorOf(i), SecretID: keptSecret(i)})
		}
		return all
	}
	changes := func(since uint64) *ACLChanges {
		return m.run(t, &ACLChangesQuery{Since: since, Tokens: true, Brief: true}).Value.(*ACLChanges)
	}
	m.apply(t, 2, &CopyACL{Part: true, ACLChanges: ACLChanges{Tokens: tokens(0, maxCopied)}})
	require.Len(t, changes(1).Tokens, maxCopied)
	m.apply(t, 3, &CopyACL{Part: true, ACLChanges: ACLChanges{Tokens: tokens(maxCopied, maxCopied+1)}})
	require.Equal(t, &ACLChanges{TooMany: true}, changes(1))
	m.apply(t, 4, &DeleteToken{AccessorID: accessorOf(7)})
	again := Token{AccessorID: accessorOf(9999), SecretID: keptSecret(8)} // the secret of a deleted token
	m.apply(t, 5, &DeleteToken{AccessorID: accessorOf(8)})
	m.apply(t, 6, &WriteToken{Token: again, Create: true})
	c := changes(3)
	require.Equal(t, []string{Fingerprint(keptSecret(7))}, c.Gone)
	require.Len(t, c.Tokens, 1)

	other := newMachine()
	other.apply(t, 2, &CopyACL{Part: true, ACLChanges: ACLChanges{Tokens: tokens(0, 10)}})
	other.apply(t, 3, &CopyACL{ACLChanges: *c})
	left := other.run(t, &TokensQuery{}).Value.([]*Token)
	require.Len(t, left, 9)
	require.Equal(t, accessorOf(9999), left[8].AccessorID)
}

// The primary datacenter may make a token again, with another secret. Then the former secret is good for nothing.
func TestFormerSecretsOfCopies(t *testing.T) {
	t.Parallel()
	m := newMachine()
	for i := range 2 {
		copied := Token{AccessorID: accessorOf(1), SecretID: keptSecret(i)}
		m.apply(t, uint64(i+1), &CopyACL{ACLChanges: ACLChanges{Tokens: []Token{copied}}, Part: true})
	}
	for i, want := range []int{0, 1} {
		require.Len(t, m.run(t, &TokensQuery{Secret: Fingerprint(keptSecret(i))}).Value, want)
	}
}
