//go:build system

package agenttest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// systemTierAdvice has the cases of TestAdviceInOtherCases that run without the tag search.
var systemTierAdvice = []string{
	"quorum-lost/recover three of seven/open",
	"data-lost/recover two of five/secure, replaced",
	"message/recover began with the survivor that is behind/open",
	"message/peers.json is also on the replacements/open, replaced",
	"recovery-incomplete/give the file to the other survivor/open",
	"server-replaced/move it aside/secure",
	"founding-refused/key/open",
	"founding-refused/waiver/open",
	"two-clusters/keep the recovery that is behind/open",
	"waits-for-lost/give them up/open, replaced",
	"cluster-gone/set replaces_cluster/open",
	"quorum-lost/recover one of five/secure, crashed",
	"key-refused/repair the server that returns/open, old key",
	"key-refused/repair a survivor, and recover/secure, old key",
	"certificate-refused/repair the server that returns/open, expired certificate",
	"certificate-refused/restart the server/secure",
	"two-clusters/keep the rebuilt cluster/secure",
	"credentials-refused/invite/secure",
	"state-missing/salvage the states/open",
	"rolled-back/start the other servers/open",
	"rolled-back/recover the servers that were not rolled back/secure",
	"log-end-lost/give the writes up/secure",
	"log-end-lost/restart the only server/open",
	"log-end-lost/restart the only server without its records/open",
	"cluster-gone/mount the volumes/open",
	"cluster-gone/restore/open",
	"primary-emptied/restore/open",
	"primary-emptied/accept the loss/open",
	"not-bootstrapped/set advertise_addr/open",
	"no-leader/set advertise_addr at the founder/open",
	"no-leader/set advertise_addr at the only server/open",
}

// The search tier has all cases that TestAdvice leaves out.
func TestAdviceInOtherCases(t *testing.T) {
	t.Parallel()
	names := followAdvice(t, func(name string) bool {
		return tier.Size(slices.Contains(systemTierAdvice, name), name != firstTierAdvice)
	})
	require.Subset(t, names, systemTierAdvice)
}
