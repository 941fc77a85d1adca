package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
	"concord/internal/text/spelling"
)

// Intention says whether one service may connect to another: a source of a service-intentions entry.
type Intention struct {
	Destination string
	Source      string // its name
	Peer        string // the cluster that the source is in; empty: this one
	// Text is the entry.Source as JSON, with the metadata of its entry unless it has its own. JWT is what the destination
	// asks of all sources; empty: nothing.
	Text, JWT string
	RaftIndex
	// Hidden tells that the client may not read the intention, but is subject to it. Text then has only the decision, for
	// proxies and the topology. No API shows such an intention.
	Hidden bool
}

func (i *Intention) Fields(c *field.Coder) {
	for _, s := range []*string{&i.Destination, &i.Source, &i.Peer, &i.Text, &i.JWT} {
		c.String(s)
	}
	i.indexes(c)
	c.Rare()
	c.Bool(&i.Hidden)
}

// hidden returns what an intention decides, without its conditions and descriptions.
func (i *Intention) hidden() *Intention {
	whole, _ := i.Unfold()
	s := entry.Source{Name: whole.Name, Action: whole.Action, Precedence: whole.Precedence, Type: whole.Type}
	if len(whole.Permissions) > 0 {
		s.Permissions = []*entry.Permission{{}}
	}
	text, _ := json.Marshal(&s)
	return &Intention{Destination: i.Destination, Source: i.Source, Text: string(text), Hidden: true}
}

// Unfold returns the source with all that the entry says about it.
func (i *Intention) Unfold() (s entry.Source, jwt *entry.JWTRequirement) {
	json.Unmarshal([]byte(i.Text), &s)
	if i.JWT != "" {
		json.Unmarshal([]byte(i.JWT), &jwt)
	}
	return s, jwt
}

// anyService is the name that stands for all services.
const anyService = "*"

// IntentionsQuery lists intentions in the order in which they count: []*Intention. The first one that concerns two
// services decides about them.
type IntentionsQuery struct {
	// Source and Destination choose the intentions that concern these services; empty: any.
	Source, Destination string
	// Exact leaves out those about all services, unless the name is "*".
	Exact bool
	// ID chooses the one that has this ID of the older API.
	ID string
	// Proxy tells that the client is the proxy of the destination, and needs the permission for that.
	Proxy bool
}

func (q *IntentionsQuery) Fields(c *field.Coder) {
	c.String(&q.Source)
	c.String(&q.Destination)
	c.Bool(&q.Exact)
	c.String(&q.ID)
	c.Rare()
	c.Bool(&q.Proxy)
}

const kindIntentions = "service-intentions"

func (*IntentionsQuery) topics() []Topic {
	return []Topic{{Kind: TopicConfigEntries, Name: kindIntentions}}
}

func (*IntentionsQuery) effort() Effort { return Kept }

// seesIntention tells whether the client may read an intention's destination, or the source. Neither "*" nor a peer's
// service is one of the client's services.
func (s *redactor) seesIntention(i *Intention) bool {
	return i.Source != anyService && i.Peer == "" && s.Allows(acl.Intentions, acl.Read, i.Source) ||
		s.read(acl.Intentions, i.Destination)
}

// redact keeps the intentions of which the client may see either side. If it asks for a certain one, that is refused. A
// client that may see a service also learns who may connect to it.
func (q *IntentionsQuery) redact(s *redactor, v any) any {
	list := v.([]*Intention)
	switch {
	case q.Proxy:
		return s.demand(v, acl.Service, acl.Write, q.Destination)
	case q.Exact || q.ID != "":
		seen := visible(list, s.seesIntention)
		if len(list) > 0 && len(seen) == 0 {
			s.denied = errDenied
		}
		return seen
	case q.Source != "" && q.Destination != "":
		return s.demandNamed(v, acl.Service, acl.Read, q.Destination, q.spellings(list, q.Destination)...)
	case q.Source != "" || q.Destination != "":
		name := cmp.Or(q.Destination, q.Source)
		s.demandNamed(v, acl.Intentions, acl.Read, name, q.spellings(list, name)...)
	}
	seen := make([]*Intention, 0, len(list))
	isProxy := q.Source != "" && s.Allows(acl.Service, acl.Write, q.Source)
	for _, i := range list {
		switch {
		case s.seesIntention(i):
			seen = append(seen, i)
		case i.Source == anyService && i.Peer == "" && (isProxy || s.Allows(acl.Service, acl.Read, i.Destination)):
			seen = append(seen, i.hidden())
		}
	}
	return seen
}

// spellings are the names that a service has in the intentions, in their letters.
func (q *IntentionsQuery) spellings(list []*Intention, service string) (names []string) {
	for _, i := range list {
		for _, name := range []string{i.Source, i.Destination} {
			if strings.EqualFold(name, service) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (q *IntentionsQuery) run(r *reader) Answer {
	list, ranks := []*Intention{}, map[*Intention]int{}
	for _, e := range r.intentionsOf(q.Destination, q.Exact) {
		fields, ok := e.Entry().(*entry.ServiceIntentions)
		if !ok {
			continue
		}
		jwt := ""
		if fields.JWT != nil {
			text, _ := json.Marshal(fields.JWT)
			jwt = string(text)
		}
		for _, s := range fields.Sources {
			if !q.wants(s) {
				continue
			}
			told := *s
			if told.LegacyID == "" {
				told.LegacyMeta = fields.Meta
			}
			text, err := json.Marshal(&told)
			if err != nil {
				r.fail(err)
			}
			one := &Intention{Destination: fields.Name, Source: s.Name, Peer: s.Peer, Text: string(text), JWT: jwt,
				RaftIndex: e.RaftIndex}
			list, ranks[one] = append(list, one), rank(s)
		}
	}
	slices.SortFunc(list, func(a, b *Intention) int {
		return cmp.Or(entry.Precedence(b.Source, b.Destination)-entry.Precedence(a.Source, a.Destination),
			strings.Compare(a.Peer, b.Peer), strings.Compare(strings.ToLower(a.Source), strings.ToLower(b.Source)),
			strings.Compare(a.Destination, b.Destination), ranks[a]-ranks[b], strings.Compare(a.Source, b.Source))
	})
	return r.answer(q, list)
}

// rank orders sources whose names differ in capitals only, and so are one service: the strictest one counts.
func rank(s *entry.Source) int {
	switch {
	case len(s.Permissions) > 0:
		return 1
	case s.Action == "allow":
		return 2
	}
	return 0
}

func (q *IntentionsQuery) wants(s *entry.Source) bool {
	return (q.ID == "" || s.LegacyID == q.ID) &&
		(q.Source == "" || spelling.SameService(s.Name, q.Source) || s.Name == anyService && !q.Exact)
}

// intentionsOf are the entries that concern a destination; "": any.
func (r *reader) intentionsOf(destination string, exact bool) (list []*ConfigEntry) {
	if destination == "" {
		return r.configEntries(kindIntentions)
	}
	names := []string{destination}
	if !exact && destination != anyService {
		names = append(names, anyService)
	}
	for _, name := range names {
		if e := r.configEntry(kindIntentions, name); e != nil {
			list = append(list, e)
		}
	}
	return list
}
