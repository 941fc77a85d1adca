package catalog

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

// The texts are Consul's, because clients show them.
func TestQueriesThatAreRefused(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		`{}`:                              "Must be bound to a session",
		`{"Name":"a"}`:                    "Must provide a Service name to query",
		`{"Name":"a","Token":"<hidden>"}`: "Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted",
		`{"Name":"a","DNS":{"TTL":"-1s"},"Service":{"Service":"s"}}`:                                 "DNS TTL '-1000000000', must be >=0",
		`{"Name":"a","Service":{"Service":"s","Tags":["` + strings.Repeat("t", maxPrepared) + `"]}}`: "it is longer than 16384 bytes",
	} {
		c := &WriteQuery{Query: PreparedQuery{ID: idA}}
		require.NoError(t, json.Unmarshal([]byte(body), &c.Query))
		require.EqualError(t, Prepare(c), "Invalid prepared query: "+want)
	}
	require.ErrorIs(t, Prepare(&WriteQuery{}), errNoQueryID)
	meta := ServiceQuery{Service: "s", NodeMeta: map[string]string{"consul-version": "1.22.0"},
		ServiceMeta: map[string]string{"a b": ""}}
	require.NoError(t, Prepare(&WriteQuery{Query: PreparedQuery{ID: idA, Name: "a", Service: meta}}))
}

// Groups that the expression does not have are empty.
func TestRender(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"${match(0)}": "p-web-1", "${match(1)}": "web", "${match(2)}": "1",
		"${match(3)}": "", "${name.suffix}": "web-1", "${name.prefix}": "p-", "${name.full}": "p-web-1"} {
		q := PreparedQuery{Name: "p-", Service: ServiceQuery{Service: text, Tags: []string{"", "t"}},
			Template: QueryTemplateOptions{Type: TemplatePrefix, Regexp: "^p-(.*)-(.*)$", RemoveEmptyTags: true}}
		got, err := q.Render("p-web-1")
		require.NoError(t, err)
		require.Equal(t, want, got.Service.Service, text)
		require.Equal(t, []string{"t"}, got.Service.Tags)
		q.Template.Type = ""
		got, err = q.Render("p-web-1")
		require.NoError(t, err)
		require.Equal(t, text, got.Service.Service, "it is no template")
	}
}

// A stranger may write templates and ask for names. Each name costs little, and its result is small.
func FuzzPreparedQuery(f *testing.F) {
	f.Add("p-", "^p-(.*)$", `{"Service":"${match(1)}","Tags":["!${name.suffix}"]}`, "p-web")
	f.Add("", "(a|b)*{3}", `{"Service":"${match(0)}${match(0)}","NodeMeta":{"a":"${1 + match(1)}"}}`, strings.Repeat("ab", 600))
	f.Fuzz(func(t *testing.T, prefix, expr, service, name string) {
		c := &WriteQuery{Query: PreparedQuery{ID: idA, Name: prefix, Template: QueryTemplateOptions{Type: TemplatePrefix, Regexp: expr}}}
		if json.Unmarshal([]byte(service), &c.Query.Service) != nil {
			return
		}
		name = name[:min(len(name), maxQueryName)]
		cost.Below(t, func() {
			if Prepare(c) != nil {
				return
			}
			if q, err := c.Query.Render(name); err == nil {
				require.Less(t, len(encode(q)), 4<<20)
			}
		})
	})
}
