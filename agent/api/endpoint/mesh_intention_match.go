package endpoint

import (
	"slices"

	"concord/agent/api/call"
	"concord/catalog"
	"concord/internal/text/spelling"
)

// fewSources is how many sources of a request get a query of their own. Each such query parses all intentions.
const fewSources = 8

// matcher has what a request has found of the intentions that concern its services.
type matcher struct {
	bySource bool
	found    map[string][]*intention // by the names so far

	ofAny []*intention            // those with the source "*", which the list of every source has
	named map[string][]*intention // all that the client may see, by spelling.Service of their source; nil: not yet read
}

func (q *request) matchService(m *matcher, name string) (list []*intention, err error) {
	if list, known := m.found[name]; known {
		return list, nil
	}
	switch {
	case !m.bySource:
		list, err = q.intentions(&catalog.IntentionsQuery{Destination: name})
	case len(m.found) < fewSources || name == "" || name == "*":
		if list, err = q.intentions(&catalog.IntentionsQuery{Source: name}); name != "" {
			m.ofAny = slices.DeleteFunc(slices.Clone(list), func(i *intention) bool { return i.SourceName != "*" })
		}
	default:
		list, err = q.matchFromAll(m, name)
	}
	m.found[name] = list
	return list, err
}

// matchFromAll picks the intentions of a source from the list of all, which it reads once.
func (q *request) matchFromAll(m *matcher, source string) ([]*intention, error) {
	// This needs the same permission as the query for the source, and reads at most two entries.
	if _, err := q.call.Read(&catalog.IntentionsQuery{Destination: source}); err != nil {
		return nil, err
	}
	if m.named == nil {
		resp := q.call.Query(&catalog.IntentionsQuery{}) // Meta would say that the response is filtered
		if err := call.ErrorOf(resp); err != nil {
			return nil, err
		}
		m.named = map[string][]*intention{}
		for _, i := range resp.Answer.Value.([]*catalog.Intention) {
			if key := spelling.Service(i.Source); !i.Hidden {
				m.named[key] = append(m.named[key], shownIntention(i))
			}
		}
	}
	list := append([]*intention{}, m.ofAny...)
	for _, i := range m.named[spelling.Service(source)] {
		if spelling.SameService(i.SourceName, source) {
			list = append(list, i)
		}
	}
	slices.SortStableFunc(list, func(a, b *intention) int { return b.Precedence - a.Precedence })
	return list, nil
}
