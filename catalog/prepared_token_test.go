package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// A client that runs a prepared query sees what its token allows: the instances of that service, and nothing else.
func TestTokenOfAPreparedQuery(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	for _, name := range []string{"web", "db"} {
		s.do(withService("n1", name))
	}
	rules := acl.NewRules()
	for _, kind := range []acl.Resource{acl.Node, acl.Service} {
		rules.AddPrefix(kind, "", acl.Rule{Policy: acl.MayRead})
	}
	token := Token{AccessorID: idA, SecretID: idB, Grants: Grants{Policies: []Link{{ID: idA}}}}
	for _, cmd := range []Command{&WritePolicy{Policy: Policy{ID: idA, Name: "all", Compiled: rules}, Create: true},
		&WriteToken{Token: token, Create: true}} {
		s.index++
		result, _ := s.apply(s, s.index, cmd)
		require.Empty(t, result.Err)
	}
	s.do(&WriteQuery{Query: PreparedQuery{ID: idA, Name: "kept", Token: idB, Service: ServiceQuery{Service: "web"}}})
	s.do(&WriteQuery{Query: PreparedQuery{ID: idB, Name: "t-", Token: idB, Template: QueryTemplateOptions{Type: TemplatePrefix},
		Service: ServiceQuery{Service: "${name.suffix}"}}})
	see := func(c Client, q Query) (Answer, error) {
		rights, _ := ask[*Rights](s, &RightsQuery{c.ForQuery(q)})
		return Redact(rights, time.Time{}, q, s.run(s, q))
	}
	for _, c := range []struct {
		prepared, service string
		want              int
	}{
		{"kept", "web", 1}, {"KEPT", "web", 1}, {idA, "web", 1}, {"kept", "db", 0}, {"", "web", 0}, {"none", "web", 0},
		{"t-db", "db", 1}, {"t-db", "web", 0}, {"t-", "db", 0},
	} {
		instances := &HealthServiceQuery{Service: c.service}
		for _, q := range []Query{instances, &NearQuery{Query: instances, Node: "n1"}} {
			a, err := see(Client{Prepared: c.prepared}, q)
			require.NoError(t, err)
			require.Len(t, a.Value, c.want, "%+v", c)
		}
	}
	for _, q := range []Query{&NodesQuery{}, &OverviewQuery{}, &PreparedQueries{}} {
		a, err := see(Client{Prepared: "kept"}, q)
		require.NoError(t, err)
		require.Empty(t, a.Value, "%T", q)
	}
	_, err := see(Client{}, &RightsQuery{Client{Prepared: "kept", Service: "web"}})
	require.EqualError(t, err, "Permission denied")

	found, err := see(Client{Token: "unknown"}, &FindQuery{Name: "kept"})
	require.NoError(t, err, "another token may count for what follows")
	require.Equal(t, Hidden, found.Value.([]*PreparedQuery)[0].Token)
	_, err = see(Client{}, &FindQuery{Name: "kept", Explain: true})
	require.EqualError(t, err, "Permission denied")
}
