package judges

import (
	"testing"

	"concord/catalog/entry"
)

// A request of HTTP/1.1 has no scheme of its own. Envoy makes one, and the built-in proxy must see the same.
func TestScheme(t *testing.T) {
	t.Parallel()
	const told = "/\nX-Forwarded-Proto: "
	secure, plain := of("/", told+"https", told+"ftp"), of(told+"http", told+"HTTP")
	var traps []trap
	for _, c := range []struct {
		form            entry.HeaderPermission
		fitting, others []string
	}{
		{entry.HeaderPermission{Exact: "https"}, secure, plain},
		{entry.HeaderPermission{Exact: "http"}, plain, secure},
		{entry.HeaderPermission{Present: true}, append(secure, plain...), nil},
	} {
		deny, allow := headerTrap("deny", ":scheme", c.form, nil, nil), headerTrap("allow", ":scheme", c.form, nil, nil)
		deny.good, deny.bad, allow.good, allow.bad = c.others, c.fitting, c.fitting, c.others
		traps = append(traps, deny, allow)
	}
	newHall(t).spring(t, traps)
}
