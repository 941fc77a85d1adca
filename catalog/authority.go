package catalog

import (
	"errors"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Authority is what the servers sign certificates with. Its first fields have Consul's names.
type Authority struct {
	// ID is the cluster's. It stays when the authority gets another root.
	ID string
	// PrivateKey, RootCert and IntermediateCert are PEM. The key belongs to the intermediate certificate if there is
	// one. With the provider vault it is not the key, but Vault's name for it.
	PrivateKey, RootCert, IntermediateCert string
	RaftIndex

	// Config and Roots are records of their own. They are here in answers and commands, so that all fit together.
	Config *AuthorityConfig `json:"-"`
	Roots  []*Root          `json:"-"`
}

func (r *Authority) Fields(c *field.Coder) {
	c.String(&r.ID)
	c.String(&r.PrivateKey)
	c.String(&r.RootCert)
	c.String(&r.IntermediateCert)
	r.indexes(c)
	if c.On(field.Wire) {
		c.Rare()
		field.Optional(c, &r.Config)
		field.List(c, &r.Roots, field.Ref)
	}
}

// Keys of the two records that there is one of.
var (
	authorityKey       = key(tableConfig, "authority")
	authorityConfigKey = key(tableConfig, "authority-config")
)

// Bounds of an authority: its bytes, and the roots that it has and had.
const (
	maxAuthority = 256 << 10
	maxRoots     = 16
)

// Errors about authorities that are refused.
var (
	ErrAuthority = errors.New("An authority needs an ID, a certificate and a key, of 256 KiB at most")
	ErrRoots     = errors.New("An authority needs one active root, and may keep 15 others until their certificates have " +
		"ended: try again later")
)

// WriteAuthority creates the authority of a cluster, or replaces it. It has no effect if ModifyIndex is not that of the
// current one: 0 if there must be none.
type WriteAuthority struct{ Authority Authority }

func (m *WriteAuthority) Fields(c *field.Coder) { c.Record(&m.Authority) }

func (c *WriteAuthority) validate() error { return c.Authority.validate() }

func (r *Authority) validate() error {
	size := len(r.ID) + len(r.PrivateKey) + len(r.RootCert) + len(r.IntermediateCert)
	active := 0
	for _, root := range r.Roots {
		if size += root.size(); root.Active {
			active++
		}
	}
	if r.Config != nil {
		size += len(r.Config.Config) + len(r.Config.State)
	}
	switch {
	case r.ID == "" || r.PrivateKey == "" || r.RootCert == "" || size > maxAuthority:
		return ErrAuthority
	case len(r.Roots) > maxRoots || len(r.Roots) > 0 && active != 1:
		return ErrRoots
	}
	return nil
}

func (*WriteAuthority) prepare() error { return nil }

func (*WriteAuthority) home() Home { return HomeHere }

func (*WriteAuthority) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Operator, acl.Write, "")
}

func (c *WriteAuthority) apply(a *applier) Result {
	own, version := c.Authority, c.Authority.ModifyIndex
	own.RaftIndex = a.now()
	if old := find[Authority](&a.reader, authorityKey); old != nil {
		if old.ModifyIndex != version {
			return Result{}
		}
		own.CreateIndex = old.CreateIndex
	} else if version != 0 {
		return Result{}
	}
	a.setRecord(authorityKey, &own)
	a.touch(Topic{Kind: TopicAuthority})
	if own.Config != nil {
		a.putAuthorityConfig(*own.Config)
		a.putRoots(own.Roots)
	}
	return Result{OK: true}
}

func (r *Authority) restore(a *applier) (refusal string) {
	if err := r.validate(); err != nil {
		return err.Error()
	}
	a.setRecord(authorityKey, r)
	return ""
}

// AuthorityQuery reads the authority with its key, for servers: *Authority, nil if there is none. An archive of Consul
// may have the rest without the key, because Vault keeps that.
type AuthorityQuery struct{}

func (*AuthorityQuery) Fields(*field.Coder) {}

func (*AuthorityQuery) topics() []Topic { return []Topic{{Kind: TopicAuthority}} }
func (*AuthorityQuery) effort() Effort  { return Light }

func (*AuthorityQuery) redact(s *redactor, v any) any {
	return s.demand(v, acl.Operator, acl.Write, "")
}

func (q *AuthorityQuery) run(r *reader) Answer {
	own, config := find[Authority](r, authorityKey), find[AuthorityConfig](r, authorityConfigKey)
	if own == nil && config != nil {
		own = &Authority{ID: config.ClusterID}
	}
	if own != nil {
		own.Config, own.Roots = config, r.roots()
	}
	return r.answer(q, own)
}
