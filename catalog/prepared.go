package catalog

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// maxPrepared bounds a prepared query on disk, in bytes, because every lookup works through all of it.
const maxPrepared = 16 << 10

// PreparedQuery is a lookup of a service that is kept under a name (/v1/query).
type PreparedQuery struct {
	ID       string
	Name     string
	Session  string // the query is deleted when this session is invalidated
	Token    string
	Template QueryTemplateOptions
	Service  ServiceQuery
	DNS      QueryDNSOptions
	RaftIndex
}

func (q *PreparedQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.String(&q.Name)
	c.String(&q.Session)
	c.String(&q.Token)
	c.String(&q.Template.Type)
	c.String(&q.Template.Regexp)
	c.Bool(&q.Template.RemoveEmptyTags)
	c.Record(&q.Service)
	c.String(&q.DNS.TTL)
	q.indexes(c)
}

// QueryTemplateOptions make a query answer all names that begin with its own.
type QueryTemplateOptions struct {
	Type            string // empty, or TemplatePrefix
	Regexp          string // its groups are the variables match(N)
	RemoveEmptyTags bool
}

// ServiceQuery says which instances a prepared query finds.
type ServiceQuery struct {
	Service        string
	SamenessGroup  string // of Consul Enterprise, always empty
	Failover       QueryFailoverOptions
	OnlyPassing    bool
	IgnoreCheckIDs []string
	Near           string
	Tags           []string // an instance must have all of them, and none of those behind an exclamation mark
	NodeMeta       map[string]string
	ServiceMeta    map[string]string
	Connect        bool
	Peer           string
}

func (s *ServiceQuery) Fields(c *field.Coder) {
	c.String(&s.Service)
	c.Int(&s.Failover.NearestN)
	c.Strings(&s.Failover.Datacenters)
	field.List(c, &s.Failover.Targets, field.Value)
	c.Bool(&s.OnlyPassing)
	c.Strings(&s.IgnoreCheckIDs)
	c.String(&s.Near)
	c.Strings(&s.Tags)
	c.StringMap(&s.NodeMeta)
	c.StringMap(&s.ServiceMeta)
	c.Bool(&s.Connect)
	c.String(&s.Peer)
}

// QueryFailoverOptions say where to look if this datacenter has no instance.
type QueryFailoverOptions struct {
	NearestN    int // so many of the nearest datacenters come first
	Datacenters []string
	Targets     []QueryFailoverTarget
}

// QueryFailoverTarget is a datacenter or a peer.
type QueryFailoverTarget struct{ Peer, Datacenter string }

func (t *QueryFailoverTarget) Fields(c *field.Coder) {
	c.String(&t.Peer)
	c.String(&t.Datacenter)
}

// QueryDNSOptions are for answers over DNS.
type QueryDNSOptions struct{ TTL string }

// Lifetime is the TTL of answers over DNS; false if the query has none.
func (o QueryDNSOptions) Lifetime() (time.Duration, bool) {
	ttl, err := time.ParseDuration(o.TTL)
	return ttl, err == nil
}

var errNoQueryID = errors.New("A prepared query needs an ID")

// check tells why clients may not write such a query, in Consul's words and order.
func (q *PreparedQuery) check() error {
	s, ttl := &q.Service, time.Duration(0)
	var err error
	if q.DNS.TTL != "" {
		ttl, err = time.ParseDuration(q.DNS.TTL)
	}
	switch {
	case q.Name == "" && q.Template.Type == "" && q.Session == "":
		return errors.New("Must be bound to a session")
	case q.Token == "<hidden>":
		return errors.New("Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted")
	case s.SamenessGroup != "":
		return errors.New("sameness-groups are an enterprise-only feature")
	case s.Service == "":
		return errors.New("Must provide a Service name to query")
	case s.Failover.NearestN < 0:
		return fmt.Errorf("Bad NearestN '%d', must be >= 0", s.Failover.NearestN)
	case len(s.Failover.Targets) > 0 && (s.Failover.NearestN > 0 || len(s.Failover.Datacenters) > 0):
		return errors.New("Targets cannot be populated with NearestN or Datacenters")
	case ValidateMeta(usersMeta(s.NodeMeta)) != nil:
		return ValidateMeta(usersMeta(s.NodeMeta))
	case err != nil:
		return fmt.Errorf("Bad DNS TTL '%s': %w", q.DNS.TTL, err)
	case ttl < 0:
		return fmt.Errorf("DNS TTL '%d', must be >=0", ttl)
	case len(encode(q)) > maxPrepared:
		return fmt.Errorf("it is longer than %d bytes", maxPrepared)
	}
	return nil
}

// usersMeta leaves out what agents say of themselves. A query may ask for it, although users cannot set it.
func usersMeta(meta map[string]string) map[string]string {
	meta = maps.Clone(meta)
	maps.DeleteFunc(meta, func(k, _ string) bool { return strings.HasPrefix(k, "consul-") })
	return meta
}

// WriteQuery writes a prepared query under its ID. With Update there must be one.
type WriteQuery struct {
	Query  PreparedQuery
	Update bool
}

func (w *WriteQuery) Fields(c *field.Coder) {
	c.Record(&w.Query)
	c.Bool(&w.Update)
}

func (c *WriteQuery) validate() error {
	if validateUUID(c.Query.ID) != nil {
		return errNoQueryID
	}
	return nil
}

func (c *WriteQuery) prepare() error {
	if err := c.Query.check(); err != nil {
		return fmt.Errorf("Invalid prepared query: %w", err)
	}
	if err := c.Query.compile(); err != nil {
		return fmt.Errorf("%s: failed compiling template: %w", raftFailed, err)
	}
	return nil
}

func (*WriteQuery) home() Home { return HomeHere }

func (c *WriteQuery) permit(a *applier, by *Rights) error { return c.Query.permit(a, by) }

// permit tells why a client may not write or delete the query. Its ID is enough if the query has no name.
func (q *PreparedQuery) permit(a *applier, by *Rights) error {
	for _, q := range []*PreparedQuery{a.prepared(q.ID), q} {
		if q != nil && q.hasName() {
			if err := by.Need(acl.Query, acl.Write, q.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// raftFailed begins what Consul says about a query that the log refuses.
const raftFailed = "raft apply failed"

func (c *WriteQuery) apply(a *applier) Result {
	q := &c.Query
	old := a.prepared(q.ID)
	if old == nil && c.Update {
		return Result{Err: noSuchQuery(q.ID)}
	}
	if why := a.refuseQuery(q); why != "" {
		return Result{Err: raftFailed + ": " + why}
	}
	q.RaftIndex = a.now()
	if old != nil {
		if q.CreateIndex = old.CreateIndex; sameBody(encode(q), encode(old)) {
			return Result{OK: true}
		}
		a.dropQuery(old)
	}
	k := preparedKey(q.ID)
	a.setRecord(k, q)
	for _, way := range q.ways() {
		a.set(way, k)
	}
	a.touch(Topic{Kind: TopicQueries})
	return Result{OK: true}
}

// refuseQuery tells why the state has no room for a query.
func (a *applier) refuseQuery(q *PreparedQuery) string {
	if q.Session != "" && a.session(q.Session) == nil {
		return fmt.Sprintf("invalid session %q", q.Session)
	}
	for _, way := range []string{byName, byPrefix} {
		k, taken := a.get(key(tableQueryNames, way, strings.ToLower(q.Name)))
		unnamed := q.Name == "" && q.Template.Type == ""
		if !taken || unnamed || string(k) == string(preparedKey(q.ID)) {
			continue
		}
		if q.Name == "" {
			return "a query template with an empty name already exists"
		}
		return fmt.Sprintf("name '%s' aliases an existing query name", q.Name)
	}
	if a.prepared(q.Name) != nil {
		return fmt.Sprintf("name '%s' aliases an existing query ID", q.Name)
	}
	for _, way := range []string{byName, byPrefix} { // else a restore would refuse one of them
		if _, taken := a.get(key(tableQueryNames, way, strings.ToLower(q.ID))); taken {
			return fmt.Sprintf("ID '%s' is the name of an existing query", q.ID)
		}
	}
	return ""
}

func (q *PreparedQuery) restore(a *applier) (refusal string) {
	write := WriteQuery{Query: *q}
	if err := write.validate(); err != nil {
		return err.Error()
	}
	if len(encode(q)) > maxPrepared {
		return fmt.Sprintf("it is longer than %d bytes", maxPrepared)
	}
	return write.apply(a).Err
}

func noSuchQuery(id string) string {
	return fmt.Sprintf("Cannot modify non-existent prepared query: '%s'", id)
}

// dropQuery removes a query with the ways to it.
func (a *applier) dropQuery(q *PreparedQuery) {
	for _, way := range q.ways() {
		a.delete(way)
	}
	a.delete(preparedKey(q.ID))
	a.touch(Topic{Kind: TopicQueries})
}

// DeleteQuery removes a prepared query.
type DeleteQuery struct{ ID string }

func (d *DeleteQuery) Fields(c *field.Coder) { c.String(&d.ID) }

func (*DeleteQuery) validate() error { return nil }
func (*DeleteQuery) prepare() error  { return nil }

func (*DeleteQuery) home() Home { return HomeHere }

func (c *DeleteQuery) permit(a *applier, by *Rights) error {
	return (&PreparedQuery{ID: c.ID}).permit(a, by)
}

func (c *DeleteQuery) apply(a *applier) Result {
	q := a.prepared(c.ID)
	if q == nil {
		return Result{Err: noSuchQuery(c.ID)}
	}
	a.dropQuery(q)
	return Result{OK: true}
}
