package daemon

import (
	"encoding/json"
	"maps"
	"strings"
)

// consulsIntroduction is what Consul's agent keeps in the introductionFile.
type consulsIntroduction struct {
	Config struct {
		NodeName, PrimaryDatacenter string
		ACL                         struct {
			Enabled, EnableKeyListPolicy, EnableTokenPersistence    bool
			PolicyTTL, RoleTTL, TokenTTL, DownPolicy, DefaultPolicy string
			Tokens                                                  struct{ Agent string }
		}
		Gossip struct {
			RetryJoinLAN []any
			Encryption   *struct {
				Key                            string
				VerifyIncoming, VerifyOutgoing bool
			}
		}
		TLS struct {
			VerifyServerHostname     bool
			CipherSuites, MinVersion string
		}
	}
	Certificate         struct{ CertPEM, PrivateKeyPEM string }
	ExtraCACertificates []string
}

// introducedToConsul reads that form, so that a host keeps its credentials when it changes its agent: its intro token
// has usually expired by then. Nil: the file has none.
func introducedToConsul(text []byte) (*Certified, error) {
	var in consulsIntroduction
	c, cert := &in.Config, &in.Certificate
	if err := json.Unmarshal(text, &in); err != nil || c.NodeName == "" || cert.PrivateKeyPEM == "" {
		return nil, err
	}
	settings := map[string]any{
		"primary_datacenter":             c.PrimaryDatacenter,
		"acl.enabled":                    c.ACL.Enabled,
		"acl.enable_key_list_policy":     c.ACL.EnableKeyListPolicy,
		"acl.enable_token_persistence":   c.ACL.EnableTokenPersistence,
		"acl.policy_ttl":                 c.ACL.PolicyTTL,
		"acl.role_ttl":                   c.ACL.RoleTTL,
		"acl.token_ttl":                  c.ACL.TokenTTL,
		"acl.down_policy":                c.ACL.DownPolicy,
		"acl.default_policy":             c.ACL.DefaultPolicy,
		"acl.tokens.agent":               c.ACL.Tokens.Agent,
		"tls.defaults.tls_cipher_suites": c.TLS.CipherSuites,
		"tls.defaults.tls_min_version":   strings.Replace(c.TLS.MinVersion, "tls1", "TLSv1_", 1),
	}
	if e := c.Gossip.Encryption; e != nil {
		settings["encrypt"] = e.Key
		settings["encrypt_verify_incoming"], settings["encrypt_verify_outgoing"] = e.VerifyIncoming, e.VerifyOutgoing
	}
	maps.DeleteFunc(settings, func(_ string, v any) bool { return v == "" })
	if servers := c.Gossip.RetryJoinLAN; len(servers) > 0 {
		settings["retry_join"] = servers
	}
	return &Certified{Node: c.NodeName, Cert: cert.CertPEM, Key: cert.PrivateKeyPEM, Settings: settings,
		ServerAuthorities: strings.Join(in.ExtraCACertificates, "\n"), VerifyServerHostname: c.TLS.VerifyServerHostname}, nil
}
