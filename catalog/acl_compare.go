package catalog

import (
	"bytes"
	"errors"
	"slices"
)

// ACLComparison finds out what the policies, roles and tokens of a datacenter lack to be those of the primary one. It
// reads both, page by page and in the order of their keys. So of the tokens it only holds those that differ.
type ACLComparison struct {
	// Kept must be set before the first page.
	Kept KeptThrough
	// Index is that of the state of the primary datacenter.
	Index uint64
	// Differing counts the records that must be written or deleted.
	Differing int

	theirs, mine aclPages
	changes      ACLChanges
	sizes        []int    // of the records of changes.Tokens
	changed      []string // fingerprints of the tokens here that the changes replace
	err          error
}

// aclPages are the records of one side.
type aclPages struct {
	key, value []byte // of the record at hand; no key: there is none
	rest       []byte // of the page
	cursor     []byte
	index      uint64     // of the state that the pages show
	last       bool       // there is no further page
	grants     ACLChanges // the policies and roles so far
}

// Wants tells which page it needs next: one of the primary datacenter or one of this one. Without more it has all.
func (c *ACLComparison) Wants() (theirs bool, cursor []byte, more bool) {
	for _, p := range []*aclPages{&c.theirs, &c.mine} {
		if p.key == nil && !p.last {
			return p == &c.theirs, p.cursor, c.err == nil
		}
	}
	return false, nil, false
}

// Add takes in the page that Wants named.
func (c *ACLComparison) Add(theirs bool, page *SnapshotPage) {
	p := &c.mine
	if theirs {
		p, c.Index = &c.theirs, page.Index
	}
	if p.cursor != nil && p.index != page.Index { // the request for the first page has arrived again, late
		c.err = errors.New("the pages of policies, roles and tokens show different states")
		return
	}
	p.rest, p.cursor, p.last, p.index = page.Records, page.Next, len(page.Next) == 0, page.Index
	c.advance(p)
	for c.err == nil && (c.theirs.key != nil || c.theirs.last) && (c.mine.key != nil || c.mine.last) {
		if c.theirs.key == nil && c.mine.key == nil {
			g := c.theirs.grants
			c.Differing += g.Subtract(&c.mine.grants, c.Kept)
			c.changes.Policies, c.changes.Roles, c.changes.There = g.Policies, g.Roles, g.There
			return
		}
		c.compare()
	}
}

// advance goes to the next token, and collects the policies and roles on the way. The indexes
// of names and secrets follow from those.
func (c *ACLComparison) advance(p *aclPages) {
	for p.key = nil; len(p.rest) > 0; {
		k, v, rest, ok := CutRecord(p.rest)
		if !ok || len(k) == 0 {
			c.err = errors.New("a page of policies, roles and tokens is malformed")
			return
		}
		switch p.rest = rest; k[0] {
		case tablePolicies:
			if policy := part[Policy](c, v); policy != nil {
				p.grants.Policies = append(p.grants.Policies, *policy)
			}
		case tableRoles:
			if role := part[Role](c, v); role != nil {
				p.grants.Roles = append(p.grants.Roles, *role)
			}
		case tableTokens:
			p.key, p.value = k, v
			return
		}
	}
}

// compare looks at the token with the lesser key, or at both that have it.
func (c *ACLComparison) compare() {
	order := bytes.Compare(c.theirs.key, c.mine.key)
	switch {
	case c.theirs.key == nil:
		order = 1
	case c.mine.key == nil:
		order = -1
	}
	var theirs, mine []byte
	if order <= 0 {
		theirs = c.theirs.value
	}
	if order >= 0 {
		mine = c.mine.value
	}
	if same := order == 0 && sameBody(theirs, mine); !same || c.Kept != 0 {
		c.token(part[Token](c, theirs), part[Token](c, mine), same, len(theirs))
	}
	if order <= 0 {
		c.advance(&c.theirs)
	}
	if order >= 0 {
		c.advance(&c.mine)
	}
}

// token notes what to do about a token; nil: that side does not have it.
func (c *ACLComparison) token(theirs, mine *Token, same bool, size int) {
	there := theirs != nil && !theirs.Local
	here := mine != nil && !mine.Local && mine.AccessorID != AnonymousID
	kept := here && c.Kept.Keeps(mine.RaftIndex)
	if same && !kept || kept && !there || there && mine != nil && c.Kept.KeepsAnonymous(theirs, mine) {
		return
	}
	if there || here {
		c.Differing++
	}
	switch {
	case there && here && !kept:
		c.changed = append(c.changed, Fingerprint(mine.SecretID))
	case here:
		c.changes.Gone = append(c.changes.Gone, Fingerprint(mine.SecretID))
	}
	if there {
		c.changes.Tokens, c.sizes = append(c.changes.Tokens, *theirs), append(c.sizes, size)
	}
}

func part[T any, P recordOf[T]](c *ACLComparison, record []byte) *T {
	if record == nil || c.err != nil {
		return nil
	}
	v, err := decode[T, P](bytes.Clone(record))
	c.err = err
	return v
}

// Commands are what makes this datacenter the same, in that order. If it is too much for one, no token may meanwhile do
// more than before or after: with new policies and roles, the tokens that change are gone until they have changed.
func (c *ACLComparison) Commands() ([]*CopyACL, error) {
	if c.err != nil {
		return nil, c.err
	}
	all := &c.changes
	if c.batch(0) == len(all.Tokens) && len(all.Gone) <= maxCopied {
		return []*CopyACL{{ACLChanges: *all}}, nil
	}
	gone := all.Gone
	if len(all.Policies)+len(all.Roles) > 0 {
		gone = append(gone, c.changed...)
	}
	var out []*CopyACL
	for some := range slices.Chunk(gone, maxCopied) {
		out = append(out, &CopyACL{ACLChanges: ACLChanges{Gone: some}, Part: true})
	}
	out = append(out, &CopyACL{ACLChanges: ACLChanges{Policies: all.Policies, Roles: all.Roles, There: all.There}})
	for from := 0; from < len(all.Tokens); {
		to := c.batch(from)
		out = append(out, &CopyACL{ACLChanges: ACLChanges{Tokens: all.Tokens[from:to]}, Part: true})
		from = to
	}
	return out, nil
}

// batch returns where the tokens end that one command copies, from a place on.
func (c *ACLComparison) batch(from int) int {
	to, size := from, 0
	for ; to < len(c.sizes) && to-from < maxCopied && (to == from || size+c.sizes[to] <= maxCopiedBytes); to++ {
		size += c.sizes[to]
	}
	return to
}
