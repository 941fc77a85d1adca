package catalog

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/template"
	"concord/internal/field"
	"concord/internal/text/pattern"
)

// TemplatePrefix is the only kind of template.
const TemplatePrefix = "name_prefix_match"

// maxQueryName is the longest name that a template answers. Its variables may occur many times in the result.
const maxQueryName = 1024

// The first letter of a row in tableQueryNames says how it leads to a query.
const (
	byName    = "="
	byPrefix  = "*"
	bySession = "@"
)

func preparedKey(id string) []byte { return key(tableQueries, strings.ToLower(id)) }

// ways are the keys in tableQueryNames that lead to a query.
func (q *PreparedQuery) ways() (all [][]byte) {
	name := strings.ToLower(q.Name)
	switch {
	case q.Template.Type != "":
		all = append(all, key(tableQueryNames, byPrefix, name))
	case name != "":
		all = append(all, key(tableQueryNames, byName, name))
	}
	if q.Session != "" {
		all = append(all, key(tableQueryNames, bySession, esc(q.Session), strings.ToLower(q.ID)))
	}
	return all
}

// PreparedQueries lists the prepared queries by ID, or only the one with that ID: []*PreparedQuery.
type PreparedQueries struct{ ID string }

func (q *PreparedQueries) Fields(c *field.Coder) { c.String(&q.ID) }

func (*PreparedQueries) topics() []Topic { return []Topic{{Kind: TopicQueries}} }
func (*PreparedQueries) effort() Effort  { return Kept }

// redact hides the tokens of queries. Queries without a name are listed only for clients that manage ACLs; others need
// the ID.
func (q *PreparedQueries) redact(s *redactor, value any) any {
	if s.Allows(acl.ACL, acl.Write, "") {
		return value
	}
	list := value.([]*PreparedQuery)
	if q.ID != "" {
		return s.known(list)
	}
	return withoutTokens(visible(list, func(p *PreparedQuery) bool { return p.hasName() && s.read(acl.Query, p.Name) }))
}

// known shows queries that the client knows by ID or name. If they have names, it needs a permission. The error does
// not tell the name.
func (s *redactor) known(list []*PreparedQuery) []*PreparedQuery {
	for _, p := range list {
		if p.hasName() && !s.Allows(acl.Query, acl.Read, p.Name) {
			s.denied = errDenied
		}
	}
	if s.Allows(acl.ACL, acl.Write, "") {
		return list
	}
	return withoutTokens(list)
}

var errDenied = &Denied{"Permission denied"}

func withoutTokens(list []*PreparedQuery) []*PreparedQuery {
	hidden := make([]*PreparedQuery, len(list))
	for i, p := range list {
		hidden[i] = p.withoutToken()
	}
	return hidden
}

// withoutToken returns the query with a mark in place of its token.
func (q *PreparedQuery) withoutToken() *PreparedQuery {
	if q.Token == "" {
		return q
	}
	copied := *q
	copied.Token = Hidden
	return &copied
}

// hasName tells whether permissions for the query go by its name.
func (q *PreparedQuery) hasName() bool { return q.Name != "" || q.Template.Type != "" }

func (q *PreparedQueries) run(r *reader) Answer {
	list := []*PreparedQuery{}
	if q.ID != "" {
		if found := r.prepared(q.ID); found != nil {
			list = append(list, found)
		}
		return r.answer(q, list)
	}
	return r.answer(q, allRecords[PreparedQuery](r, key(tableQueries)))
}

// FindQuery finds the prepared query that answers a name: the one with that ID, the one with that name, or the template
// with the longest prefix. It returns a list of at most one: []*PreparedQuery.
type FindQuery struct {
	Name string
	// Explain tells that the client wants to see the query, and not only to run it.
	Explain bool
	Below   string // asks for a query whose name is below this name instead: see ListBelow
	viewer
}

func (q *FindQuery) Fields(c *field.Coder) {
	c.String(&q.Name)
	c.Rare()
	c.Bool(&q.Explain)
	c.Rare()
	c.String(&q.Below)
}

func (*FindQuery) topics() []Topic { return []Topic{{Kind: TopicQueries}} }
func (*FindQuery) effort() Effort  { return Light }

// redact is about queries that a client wants to see. Everyone may run them: Redact says how.
func (*FindQuery) redact(s *redactor, v any) any { return s.known(v.([]*PreparedQuery)) }

func (q *FindQuery) run(r *reader) Answer {
	if list := ListBelow(q); list != nil {
		return FirstBelow(q, list.run(r))
	}
	list := []*PreparedQuery{}
	if found := r.queryFor(q.Name); found != nil {
		list = append(list, found)
	}
	return r.answer(q, list)
}

// queryFor is the query that answers a name, nil if there is none.
func (r *reader) queryFor(name string) *PreparedQuery {
	name = strings.ToLower(name)
	if found := r.prepared(name); found != nil {
		return found
	}
	if k, ok := r.get(key(tableQueryNames, byName, name)); ok {
		return find[PreparedQuery](r, k)
	}
	if len(name) > maxQueryName {
		return nil
	}
	return r.template(name)
}

func (r *reader) prepared(id string) *PreparedQuery {
	if id == "" {
		return nil
	}
	return find[PreparedQuery](r, preparedKey(id))
}

// template finds the template with the longest prefix of a name. All keys between that prefix and the name begin with
// it. The last key up to the name may be no prefix. Then the one we look for is a prefix of what both have in common.
func (r *reader) template(name string) *PreparedQuery {
	lo := key(tableQueryNames, byPrefix)
	for {
		k, way, ok := r.last(lo, append(key(tableQueryNames, byPrefix, name), 0))
		if !ok {
			return nil
		}
		last := string(k[len(lo):])
		if strings.HasPrefix(name, last) {
			return find[PreparedQuery](r, slices.Clone(way))
		}
		n := 0
		for n < len(name) && n < len(last) && name[n] == last[n] {
			n++
		}
		name = name[:n]
	}
}

// Render fills in the variables of a template for the name that a client asked for. Queries that are no templates stay
// as they are.
func (q *PreparedQuery) Render(name string) (*PreparedQuery, error) {
	if q.Template.Type == "" {
		return q, nil
	}
	var groups []string
	if q.Template.Regexp != "" {
		re, err := q.regexp()
		if err != nil {
			return nil, err
		}
		groups = re.FindStringSubmatch(name)
	}
	scope := template.Scope{
		Variables: map[string]string{"name.full": name, "name.prefix": q.Name,
			"name.suffix": strings.TrimPrefix(name, q.Name), "agent.segment": ""},
		Match: func(i int) string {
			if i < 0 || i >= len(groups) {
				return ""
			}
			return groups[i]
		},
	}
	out := *q
	s, err := q.Service.render(scope)
	if q.Template.RemoveEmptyTags {
		s.Tags = append([]string{}, slices.DeleteFunc(s.Tags, func(tag string) bool { return tag == "" })...)
	}
	out.Service = s
	return &out, err
}

func (q *PreparedQuery) regexp() (*regexp.Regexp, error) {
	re, err := pattern.Compile(q.Template.Regexp)
	if err != nil {
		return nil, fmt.Errorf("Bad Regexp: %w", err)
	}
	return re, nil
}

// compile tells why a template would never work.
func (q *PreparedQuery) compile() error {
	if q.Template.Type != "" && q.Template.Type != TemplatePrefix {
		return fmt.Errorf("Bad Template.Type '%s'", q.Template.Type)
	}
	_, err := q.Render(q.Name)
	return err
}

// render fills in the variables in all texts of a query, except for the names of metadata.
func (s ServiceQuery) render(scope template.Scope) (ServiceQuery, error) {
	var failed error
	one := func(where string, text *string) {
		out, err := template.Render(*text, scope)
		var syntax *template.SyntaxError
		switch {
		case err == nil || failed != nil:
		case errors.As(err, &syntax):
			failed = fmt.Errorf("Bad format '%s' in Service%s: %w", *text, where, err)
		default:
			failed = fmt.Errorf("Bad evaluation for '%s' in Service%s: %w", *text, where, err)
		}
		*text = out
	}
	list := func(where string, texts *[]string) {
		*texts = slices.Clone(*texts)
		for i := range *texts {
			one(fmt.Sprintf("%s[%d]", where, i), &(*texts)[i])
		}
	}
	pairs := func(where string, texts *map[string]string) {
		*texts = maps.Clone(*texts)
		for _, k := range slices.Sorted(maps.Keys(*texts)) {
			v := (*texts)[k]
			one(where+"["+k+"]", &v)
			(*texts)[k] = v
		}
	}
	one(".Service", &s.Service)
	list(".Failover.Datacenters", &s.Failover.Datacenters)
	s.Failover.Targets = slices.Clone(s.Failover.Targets)
	for i := range s.Failover.Targets {
		one(fmt.Sprintf(".Failover.Targets[%d].Peer", i), &s.Failover.Targets[i].Peer)
		one(fmt.Sprintf(".Failover.Targets[%d].Datacenter", i), &s.Failover.Targets[i].Datacenter)
	}
	list(".IgnoreCheckIDs", &s.IgnoreCheckIDs)
	one(".Near", &s.Near)
	list(".Tags", &s.Tags)
	pairs(".NodeMeta", &s.NodeMeta)
	pairs(".ServiceMeta", &s.ServiceMeta)
	one(".Peer", &s.Peer)
	return s, failed
}
