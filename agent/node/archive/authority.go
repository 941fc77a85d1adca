package archive

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/text/spelling"
)

// Consul has the keys of its certificate authority under a name that it computes from the settings with which it made
// them. It makes another root if it does not find that name. The catalog has them under the ID of the cluster, which
// Consul has in the configuration.

// builtIn is the provider whose keys are in the state.
const builtIn = "consul"

// namedForConsul are the keys of an authority under both names. Archives of version 1 have both.
func namedForConsul(a *catalog.Authority, c *catalog.AuthorityConfig) []*catalog.Authority {
	if a == nil {
		return nil
	}
	if c == nil || c.Provider != builtIn {
		return []*catalog.Authority{a}
	}
	consuls := *a
	given := settingsOf(c)
	// Newer releases of Consul look for this form, too, and then give the keys a name of their own.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s,%s,%t", given["privatekey"], given["rootcert"], a.IntermediateCert == ""))
	consuls.ID = ca.Hex(sum[:])
	return []*catalog.Authority{&consuls, a}
}

// settingsOf are those settings of a provider that are text, by their names in lower case and without underscores.
func settingsOf(c *catalog.AuthorityConfig) map[string]string {
	var all map[string]any
	json.Unmarshal([]byte(c.Config), &all) // the catalog has checked it
	texts := map[string]string{}
	for name, v := range all {
		if text, ok := v.(string); ok {
			texts[spelling.Key(name)] = text
		}
	}
	return texts
}

// authority gathers the records about the certificate authority.
type authority struct {
	keys   []*catalog.Authority // also those of earlier roots
	config *catalog.AuthorityConfig
	active *catalog.Root
}

// note remembers a record. It returns false if the record has to wait for the others.
func (a *authority) note(p catalog.Portable) bool {
	switch v := p.(type) {
	case *catalog.Authority:
		a.keys = append(a.keys, v)
		return false
	case *catalog.AuthorityConfig:
		a.config = v
	case *catalog.Root:
		if v.Active {
			a.active = v
		}
	}
	return true
}

// current are the keys of the active root under the ID of the cluster; nil: the archive has none, because another
// provider keeps them.
func (a *authority) current() *catalog.Authority {
	i := slices.IndexFunc(a.keys, func(k *catalog.Authority) bool {
		return a.active != nil && strings.TrimSpace(k.RootCert) == strings.TrimSpace(a.active.RootCert)
	})
	if i < 0 && (a.config == nil || a.config.Provider == builtIn) {
		i = len(a.keys) - 1
	}
	if i < 0 {
		return nil
	}
	if own := a.keys[i]; a.config != nil && a.config.ClusterID != "" {
		own.ID = a.config.ClusterID
	}
	return a.keys[i]
}

// addAuthority restores the keys once all records are known.
func (l *load) addAuthority() error {
	own := l.authority.current()
	if own == nil {
		return nil
	}
	return l.restore(own, kindAuthority, func() string { return own.ID })
}
