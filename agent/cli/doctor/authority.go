package doctor

import (
	"fmt"
	"slices"
)

var cannotSignRule = rule{"ca-cannot-sign", Problem,
	"The mesh CA cannot sign, so no service gets or renews a certificate.", troubledCAs(true, "cannot sign"), nil,
	"If Vault is down or sealed, bring it back. Otherwise run 'PROGRAM connect ca set-config' with settings that work, " +
		"such as a new Token. If the present root is out of reach, add -force-without-cross-signing."}

var cannotRenewRule = rule{"ca-cannot-renew", Warning,
	"The mesh CA signs, but cannot renew its intermediate certificate.",
	troubledCAs(false, "cannot renew its intermediate certificate"), nil,
	"Remove the cause before that certificate expires. To accept another root in Vault, run " +
		"'PROGRAM connect ca set-config -force-without-cross-signing' in the primary datacenter."}

// troubledCAs names each datacenter once.
func troubledCAs(cannotSign bool, what string) func(*cluster) []string {
	return func(c *cluster) (out []string) {
		for _, v := range c.views {
			t := v.ofLeader.CATrouble
			text := fmt.Sprintf("The mesh CA of %s %s: %s.", v.self.Config.Datacenter, what, t.Reason)
			if t.Reason != "" && t.CannotSign == cannotSign && !slices.Contains(out, text) {
				out = append(out, text)
			}
		}
		return out
	}
}
