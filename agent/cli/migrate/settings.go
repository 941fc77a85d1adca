package migrate

import (
	"fmt"
	"strings"

	"concord/agent/config"
)

// settings is what an agent's arguments and files show. Consul's API has only the values that result from them.
type settings struct {
	known       bool
	differences []string
	ca          map[string]any // connect.ca_config
	tokenDirs   string
}

func (s *settings) read(agentArgs []string) (err error) {
	if s.known = len(agentArgs) > 0; !s.known {
		return nil
	}
	if s.differences, err = config.Differences(agentArgs); err != nil {
		return fmt.Errorf("no agent would start with these arguments; give each one of Consul's with -agent-arg: %w", err)
	}
	s.ca, s.tokenDirs, err = config.CASettings(agentArgs)
	return err
}

func differingSettings(d *datacenter) string {
	if len(d.settings.differences) == 0 {
		return ""
	}
	const indent = "\n      "
	return "These settings would change:" + indent + strings.Join(d.settings.differences, indent) + "\n   "
}

func unreadSettings(d *datacenter) string {
	if d.settings.known {
		return ""
	}
	return "No agent's arguments and files were read. Unlike in Consul, other flags override -hcl, acl.enabled = false " +
		"overrides acl_datacenter, acl_replication_token does not turn token replication on, and the top-level " +
		"verify_incoming also applies to gRPC."
}
