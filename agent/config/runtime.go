package config

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon"
)

// Enter lets the agent become a member of a closed cluster, or introduce itself to its servers. It is for a
// configuration with JoinSecret or Introduce, which has to be loaded again afterwards.
func (r Runtime) Enter(ctx context.Context, log hclog.Logger) error {
	r.Agent.Log = log
	if r.Introduce {
		return daemon.Introduce(ctx, &r.Agent)
	}
	return daemon.Enter(ctx, &r.Agent, *r.JoinSecret)
}
