package catalog

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A guest is a token of the primary datacenter that a client has used in another one, which does not copy all tokens.
// Its record there ends by itself, in case no leader asks the primary datacenter any more whether the token still
// counts. What the record replaces is in its AuthMethod, as "/END/METHOD". No auth method has a slash in its name.

// guestLifetime is how long a guest stays without news from the primary datacenter.
const guestLifetime = 48 * time.Hour

// Guest returns the record that another datacenter has of a token from the primary one. before is what it has so far,
// or nil.
func (t *Token) Guest(now time.Time, before *Token) *Token {
	g, end := *t, int64(0)
	g.dropLoginName()
	if !t.ExpirationTime.IsZero() {
		end = t.ExpirationTime.UnixNano()
	}
	g.AuthMethod = fmt.Sprintf("/%d/%s", end, t.AuthMethod)
	last := now.Add(guestLifetime)
	if before != nil && before.AuthMethod == g.AuthMethod && before.ExpirationTime.Sub(now) > guestLifetime/2 {
		last = before.ExpirationTime // each change costs a write
	}
	if end == 0 || last.Before(t.ExpirationTime) {
		g.ExpirationTime = last
	}
	return &g
}

// IsGuest tells whether a record is that of a guest.
func (t *Token) IsGuest() bool { return strings.HasPrefix(t.AuthMethod, "/") }

// AtHome returns the token as the primary datacenter has it, if it is a guest, and otherwise the same token.
func (t *Token) AtHome() *Token {
	if !t.IsGuest() {
		return t
	}
	home := *t
	end, method, _ := strings.Cut(t.AuthMethod[1:], "/")
	home.AuthMethod, home.ExpirationTime = method, time.Time{}
	if ns, err := strconv.ParseInt(end, 10, 64); err == nil && ns != 0 {
		home.ExpirationTime = time.Unix(0, ns).UTC()
	}
	public := home
	public.SecretID = ""
	home.Hash = hash(&public)
	return &home
}
