package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/internal/field"
)

// tokenUse is a token's LastUsedTime. It has a row of its own and no topic, so it changes neither the token, nor its
// copies in other datacenters, nor any cache.
type tokenUse struct {
	Time time.Time
	RaftIndex
}

func (u *tokenUse) Fields(c *field.Coder) {
	describeTime(c, &u.Time)
	u.indexes(c)
}

func useKey(t *Token) []byte { return key(tableTokenUses, strings.ToLower(t.AccessorID)) }

func (r *reader) lastUse(t *Token) time.Time {
	if u := find[tokenUse](r, useKey(t)); u != nil {
		return u.Time
	}
	return time.Time{}
}

// recordsUses tells whether the history is on. Otherwise the rows are outdated, and new ones would prevent a downgrade.
func (r *reader) recordsUses() bool {
	_, on := r.get(key(tableHistoryHead))
	return on
}

// UseIsDue tells whether a use of a token is to be recorded, given the last one that was. One that a wrong clock has
// put far into the future is replaced, too.
func UseIsDue(last, now time.Time) bool { return now.Sub(last).Abs() >= time.Hour }

// MaxTokenUses is the most tokens in one UseTokens.
const MaxTokenUses = 256

// UseTokens sets the LastUsedTime of tokens to the time of the Guarded around it, at most hourly for each.
type UseTokens struct{ Fingerprints []string }

func (u *UseTokens) Fields(c *field.Coder) { c.Strings(&u.Fingerprints) }

func (u *UseTokens) validate() error {
	size := len(Fingerprint(""))
	if len(u.Fingerprints) > MaxTokenUses ||
		slices.ContainsFunc(u.Fingerprints, func(f string) bool { return len(f) > size }) {
		return fmt.Errorf("a command may note the use of %d tokens, by their fingerprints", MaxTokenUses)
	}
	return nil
}

func (*UseTokens) prepare() error { return nil }
func (*UseTokens) home() Home     { return HomeHere }

// permit asks for no rule, because servers have no token for each other, and whoever has a fingerprint can use its
// token anyway. It keeps commands without an effect out of the log.
func (u *UseTokens) permit(a *applier, _ *Rights) error {
	if !a.recordsUses() || !slices.ContainsFunc(u.Fingerprints, func(f string) bool { return a.dueToken(f) != nil }) {
		return Deny("Permission denied: none of the tokens has a use to record")
	}
	return nil
}

func (u *UseTokens) apply(a *applier) Result {
	for _, f := range u.Fingerprints {
		if t := a.dueToken(f); t != nil {
			a.setRecord(useKey(t), &tokenUse{a.time, a.now()})
		}
	}
	return Result{OK: true}
}

// dueToken returns the token with a fingerprint, if its use is to be recorded now.
func (a *applier) dueToken(fingerprint string) *Token {
	if t := a.tokenBySecret(fingerprint); t != nil && UseIsDue(a.lastUse(t), a.time) {
		return t
	}
	return nil
}
