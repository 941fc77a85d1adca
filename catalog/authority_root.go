package catalog

import (
	"encoding/json"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
	"concord/internal/text/spelling"
)

// AuthorityConfig says who signs certificates for services, and how (/v1/connect/ca/configuration).
type AuthorityConfig struct {
	ClusterID string
	Provider  string
	// Config are the provider's settings as an operator wrote them, State is what the provider remembers.
	Config, State            Settings
	ForceWithoutCrossSigning bool
	RaftIndex
}

func (r *AuthorityConfig) Fields(c *field.Coder) {
	c.String(&r.ClusterID)
	c.String(&r.Provider)
	c.String((*string)(&r.Config))
	c.String((*string)(&r.State))
	c.Bool(&r.ForceWithoutCrossSigning)
	r.indexes(c)
}

func (a *applier) putAuthorityConfig(next AuthorityConfig) {
	next.RaftIndex = a.now()
	if old := find[AuthorityConfig](&a.reader, authorityConfigKey); old != nil {
		if sameBody(encode(&next), encode(old)) {
			return
		}
		next.CreateIndex = old.CreateIndex
	}
	a.setRecord(authorityConfigKey, &next)
}

func (r *AuthorityConfig) restore(a *applier) (refusal string) {
	a.setRecord(authorityConfigKey, r)
	return ""
}

// providerSecrets are names in the settings of providers, in lower case and without underscores.
var providerSecrets = map[string]bool{"privatekey": true, "token": true, "secretid": true, "password": true,
	"jwt": true, "secretkey": true}

// IsSecret tells whether a setting of a provider must not be shown.
func IsSecret(name string) bool {
	return providerSecrets[spelling.Key(name)]
}

// hidden returns settings without their secrets.
func hidden(s Settings) Settings {
	var all map[string]any
	if json.Unmarshal([]byte(s), &all) != nil || !hide(all) {
		return s
	}
	text, _ := json.Marshal(all) // it was JSON before
	return Settings(text)
}

func hide(all map[string]any) (found bool) {
	for name, value := range all {
		if inner, ok := value.(map[string]any); ok {
			found = hide(inner) || found
		} else if IsSecret(name) && value != "" {
			all[name], found = Hidden, true
		}
	}
	return found
}

// AuthorityConfigQuery reads the configuration: *AuthorityConfig, nil if there is no authority yet. It has its secrets
// for clients that may read archives, which have them, too. So tools can compare it with what they want.
type AuthorityConfigQuery struct{}

func (*AuthorityConfigQuery) Fields(*field.Coder) {}

func (*AuthorityConfigQuery) topics() []Topic { return []Topic{{Kind: TopicAuthority}} }
func (*AuthorityConfigQuery) effort() Effort  { return Light }

func (*AuthorityConfigQuery) redact(s *redactor, v any) any {
	config := v.(*AuthorityConfig)
	if s.demand(nil, acl.Operator, acl.Write, ""); config == nil || s.Allows(acl.ACL, acl.Write, "") {
		return config
	}
	shown := *config
	shown.Config = hidden(shown.Config)
	return &shown
}

func (q *AuthorityConfigQuery) run(r *reader) Answer {
	return r.answer(q, find[AuthorityConfig](r, authorityConfigKey))
}

// Root is a certificate that services trust (/v1/connect/ca/roots). One of them is active: its key signs, or that of an
// intermediate certificate. The others stay until the certificates have ended that they signed.
type Root struct {
	ID                  string // the SHA-1 of the certificate
	Name                string
	SerialNumber        uint64
	SigningKeyID        string
	ExternalTrustDomain string // the ID of the cluster
	NotBefore, NotAfter time.Time
	RootCert            string
	// IntermediateCerts lead from what the active root signs to the roots before it. They go with each certificate.
	IntermediateCerts []string
	Active            bool
	RotatedOutAt      time.Time // when another root became active
	PrivateKeyType    string
	PrivateKeyBits    int
	// LeafCertTTL is the longest life of the certificates that it signed.
	LeafCertTTL time.Duration
	RaftIndex
}

func (r *Root) Fields(c *field.Coder) {
	c.String(&r.ID)
	c.String(&r.Name)
	c.Uint64(&r.SerialNumber)
	c.String(&r.SigningKeyID)
	c.String(&r.ExternalTrustDomain)
	describeTime(c, &r.NotBefore)
	describeTime(c, &r.NotAfter)
	c.String(&r.RootCert)
	c.Strings(&r.IntermediateCerts)
	c.Bool(&r.Active)
	describeTime(c, &r.RotatedOutAt)
	c.String(&r.PrivateKeyType)
	c.Int(&r.PrivateKeyBits)
	c.Int64((*int64)(&r.LeafCertTTL))
	r.indexes(c)
}

func (r *Root) size() int {
	n := len(r.ID) + len(r.RootCert)
	for _, cert := range r.IntermediateCerts {
		n += len(cert)
	}
	return n
}

func rootKey(id string) []byte { return key(tableRoots, id) }

func (r *reader) roots() []*Root {
	return allRecords[Root](r, key(tableRoots))
}

// putRoots replaces all roots.
func (a *applier) putRoots(next []*Root) {
	old, changed := map[string]*Root{}, false
	for _, root := range a.roots() {
		old[root.ID] = root
	}
	for _, root := range next {
		own, before := *root, old[root.ID]
		delete(old, root.ID)
		if own.RaftIndex = a.now(); before != nil {
			if sameBody(encode(&own), encode(before)) {
				continue
			}
			own.CreateIndex = before.CreateIndex
		}
		a.setRecord(rootKey(own.ID), &own)
		changed = true
	}
	for id := range old {
		a.delete(rootKey(id))
		changed = true
	}
	if changed {
		a.touch(Topic{Kind: TopicRoots})
	}
}

func (r *Root) restore(a *applier) (refusal string) {
	if r.ID == "" {
		return "A root needs an ID"
	}
	a.setRecord(rootKey(r.ID), r)
	return ""
}

// RootsQuery lists the roots by ID: []*Root. Everybody may know them.
type RootsQuery struct{}

func (*RootsQuery) Fields(*field.Coder) {}

func (*RootsQuery) topics() []Topic               { return []Topic{{Kind: TopicRoots}} }
func (*RootsQuery) effort() Effort                { return Kept }
func (*RootsQuery) redact(_ *redactor, v any) any { return v }

func (q *RootsQuery) run(r *reader) Answer { return r.answer(q, r.roots()) }
