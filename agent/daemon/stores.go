package daemon

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"concord/agent/node"
	"concord/agent/node/datadir"
	"concord/agent/node/recovery"
	"concord/raft"
	"concord/store"
)

// openData opens a server's stores, and gives them the configuration of peers.json if there is one.
func (a *Agent) openData() error {
	if a.cfg.Node.Bootstrap || a.cfg.Node.Expect > 0 {
		if err := a.data.CheckConsul(); err != nil {
			return err
		}
	}
	files := recovery.FilesIn(a.data.Path())
	if err := files.Explain(); err != nil {
		return err
	}
	var config *raft.Configuration
	var err error
	if !a.cfg.inherited.restarted { // the operator has written the file for a start of all servers
		if config, err = files.Read(raft.ID(a.id)); err != nil {
			return err
		}
	}
	if err := a.openStores(config == nil); err != nil || config == nil {
		return err
	}
	a.log.Info("server: found peers.json file, recovering Raft configuration...", "servers", config.String())
	if err := a.recoverStores(*config); err != nil {
		return err
	}
	if err := files.Done(); err != nil {
		return fmt.Errorf("recovery failed to delete peers.json, please delete manually (see peers.info for details): %w",
			err)
	}
	a.log.Info("server: deleted peers.json file after successful recovery")
	return nil
}

// recoverStores gives the stores a configuration. An empty server has none to replace. Its file says that other
// servers have the data, so it forms no cluster.
func (a *Agent) recoverStores(config raft.Configuration) error {
	if lacks := recovery.Lacks(a.disk.Initial().Raft); lacks != "" {
		a.log.Warn("server: " + lacks)
	}
	if len(config.Servers) > 1 && a.disk.BeforeOthers != nil {
		if err := a.disk.BeforeOthers(); err != nil {
			return err
		}
	}
	err := recovery.Replace(a.disk.Log, a.disk.Machine, config)
	if errors.Is(err, recovery.ErrNothing) && len(config.Servers) > 1 {
		a.log.Warn("server: this server has no Raft log, and waits for the other servers in peers.json to elect a leader")
		a.cfg.Node.Expect, a.cfg.Node.Bootstrap = 0, false
		return nil
	}
	if err != nil {
		return err
	}
	return a.disk.Reload()
}

// hadOthers tells whether a server that forms a cluster alone has known others since. They have its data.
func (a *Agent) hadOthers() bool {
	text, err := a.files.Read(node.SavedServers)
	return err == nil && len(text) > 0
}

// openStores opens the log and the state. A server that has set its log aside has forgotten its votes. So it neither
// votes nor forms a cluster, until a leader has admitted it (raft/lost.go). Others cannot replace its data if the cluster
// is being recovered from this server.
func (a *Agent) openStores(others bool) (err error) {
	a.disk, err = a.data.OpenServer(datadir.Start{NodeID: a.id, Volume: a.cfg.Volume, Log: a.log, OnFatal: a.diskFailed,
		Alone: !others || a.cfg.Node.Alone() && !a.hadOthers(), Bootstraps: a.cfg.Node.Alone()})
	if !others && datadir.IsUnusable(err) {
		return fmt.Errorf("remove peers.json: %w", recovery.Refusal(err))
	}
	if errors.Is(err, datadir.ErrIrreplaceable) {
		return fmt.Errorf("%w. The cause may be a disk fault, or that the files were copied from a running server. "+
			"`snapshot salvage` saves what is readable. After that, %s", err, store.OnlyServerRemedy)
	}
	if err != nil {
		return err
	}
	a.onClose(a.emptyIfAsked)
	a.cfg.Node.SetAside, a.cfg.Node.SpareState = a.data.WasDamaged(), a.data.HasSpareState()
	if a.disk.Empty() && (a.data.WasDamaged() || a.hadOthers()) {
		a.cfg.Node.Expect, a.cfg.Node.Bootstrap = 0, false
	}
	return nil
}

func writePid(path string) error {
	if path == "" {
		return nil
	}
	if err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return fmt.Errorf("PID file: %w", err)
	}
	return nil
}
