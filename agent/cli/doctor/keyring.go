package doctor

import (
	"fmt"

	"concord/agent/api/endpoint"
)

var savedKeyringRule = rule{endpoint.KeyringDiffers, Problem,
	"No member responds to an agent whose saved keyring lacks the gossip key in encrypt.", each(savedKeyring), nil,
	"If the cluster uses the key in encrypt, stop the agent, move serf/*.keyring out of its data directory, and start " +
		"it. If that key is from before a rotation, keep the files, and update encrypt."}

func savedKeyring(v *view) string {
	file := v.self.Stats["consul"]["keyring_without_key"]
	if file == "" {
		return ""
	}
	return fmt.Sprintf("No member responds to %s, and its saved keyring %s lacks the gossip key in encrypt.", v.name(), file)
}
