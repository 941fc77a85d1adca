package daemon

import (
	"errors"

	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

var errLostACLs = errors.New("this server's data had ACLs, but its configuration has none: restore the acl settings, or " +
	"delete keep_acls to serve the data to everybody")

// checkLostACLs keeps a server whose configuration was lost from opening its data.
func (a *Agent) checkLostACLs() error {
	if !a.cfg.ACL.Keep || a.cfg.Node.ACL.Enabled || !a.cfg.Node.Server {
		return nil
	}
	had, err := hadACLs(a.disk)
	if had {
		return errLostACLs
	}
	return err
}

// hadACLs looks for the anonymous token, which nobody can delete. After a crash, only the log may have its creation.
func hadACLs(d *runner.Disk) (bool, error) {
	answer, _, err := d.Machine.Evaluate(&catalog.TokensQuery{Accessor: catalog.AnonymousID})
	if err != nil {
		return false, err
	}
	if len(answer.Value.([]*catalog.Token)) > 0 {
		return true, nil
	}
	log, start := d.Log.State(), wire.CommandKind(wire.AppendCommand(nil, &catalog.StartACL{}))
	for next := max(d.Machine.Applied().Index, log.Meta.Index) + 1; next <= log.LastIndex; {
		entries, err := d.Log.Entries(next, log.LastIndex, 1<<20)
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			if _, command := wire.CutOrigin(e.Data); e.Type == raft.EntryCommand && wire.CommandKind(command) == start {
				return true, nil
			}
		}
		next += uint64(len(entries))
	}
	return false, nil
}
