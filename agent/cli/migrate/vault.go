package migrate

import (
	"concord/agent/mesh/authority"
	"concord/agent/node/archive"
	"concord/catalog"
	"concord/internal/text/escape"
)

// readCA keeps the settings of a mesh CA in Vault. The survey names those that are invalid.
func (d *datacenter) readCA(state *archive.State) error {
	v, err := state.Read(&catalog.AuthorityConfigQuery{})
	if c, _ := v.(*catalog.AuthorityConfig); c != nil && c.Provider == authority.Vault {
		s, _, _ := authority.ParseSettings(c.Provider, c.Config)
		d.ca = &s
	}
	return err
}

func refusedLogin(d *datacenter) string {
	if d.ca == nil {
		return ""
	}
	own := d.settings.ca
	if !d.settings.known {
		own = d.best().DebugConfig.ConnectCAConfig // Consul hides its token_dirs
	}
	if err := d.ca.CheckLogin(own, d.settings.tokenDirs); err != nil {
		return escape.Controls("The mesh CA could not log in to Vault, so it would not sign: "+err.Error()+".", "")
	}
	return ""
}

func sharedRole(d *datacenter) string {
	if d.ca == nil {
		return ""
	}
	return "The mesh CA is in Vault, which a Concord with this snapshot uses at once, also in a rehearsal. If Vault's " +
		"policy refuses the role concord-leaf, Concord needs Consul's role leaf-cert, which the two cannot share."
}
