package datadir

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/raft"
	"concord/store"
	"concord/store/raftlog"
)

// ErrStateless says that a server has only its log, which does not reach back to the first entry.
var ErrStateless = errors.New("this server has its Raft log, but no usable state")

// ErrIrreplaceable comes with the reason why a server that is alone does not start.
var ErrIrreplaceable = errors.New("no other server can replace this data, so nothing was moved")

// Start says how a server opens its stores.
type Start struct {
	NodeID string
	Volume runner.Volume
	Log    hclog.Logger
	// OnFatal is called if the disk of the state fails later.
	OnFatal func(error)
	// Alone says that no other server can replace this one's data.
	Alone bool
	// Bootstraps says that this server is set to form a cluster by itself, and so keeps node.SavedServers.
	Bootstraps bool
}

// OpenServer opens the log and the state. It sets aside what is unusable, if something can replace that. Otherwise it
// fails, and moves nothing.
func (d *Dir) OpenServer(s Start) (*runner.Disk, error) {
	s.Volume.Aside = d
	if err := d.takeLogBack(s.Volume); err != nil {
		return nil, err
	}
	d.giveUpUnknownEnd(s)
	disk, err := d.openAsItIs(s)
	if IsUnusable(err) {
		if err = d.giveUp(s, err); err == nil {
			disk, err = d.openAsItIs(s)
		}
	}
	if err != nil {
		return nil, err
	}
	switch found := disk.Initial().Raft; {
	case found.Stateless && s.isAlone(found):
		err = irreplaceable(ErrStateless)
	case found.Stateless:
		err = d.writeNote(statelessNote)
	default:
		err = d.removeStatelessNote()
	}
	if err == nil {
		err = d.noteOnlyServer(s, disk)
	}
	if err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	return disk, nil
}

// IsUnusable tells whether an error of opening is the fault of a server's files.
func IsUnusable(err error) bool {
	return runner.Damaged(err) || runner.ReadFailed(err) || errors.Is(err, ErrIncomplete) ||
		errors.Is(err, node.ErrMismatch) || errors.Is(err, ErrStateless)
}

func (d *Dir) openAsItIs(s Start) (*runner.Disk, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	if err := d.Damage(); err != nil {
		return nil, err
	}
	return s.Volume.Open(d.Server(), s.NodeID, s.OnFatal)
}

// giveUp sets aside as little as it can. The log decides: the state alone is of no use, because it has no votes.
func (d *Dir) giveUp(s Start, why error) error {
	found, err := d.readLog(s)
	if errors.Is(why, node.ErrMismatch) || runner.LogIsCorrupt(why) && !runner.ReadFailed(why) {
		err = why // the state may show what a log has lost that looks whole
	}
	switch {
	case err != nil && !IsUnusable(err):
		return err
	case err != nil && s.Alone:
		return irreplaceable(err)
	case runner.ReadFailed(err):
		return d.report(s, d.setAsideForNow, err, "the Raft log is unreadable: the server's data was moved aside. This "+
			"server replicates from a leader, or takes its data back if the error passes first")
	case err != nil:
		return d.report(s, d.SetAside, err, "the server's data is damaged: it was moved aside, and this server waits to "+
			"replicate from the others. If none has the data, see 'A data directory is damaged' in the outage guide")
	case !errors.Is(why, store.ErrDamaged) && !errors.Is(why, ErrIncomplete):
		return nil // a read error of the log has passed
	}
	next := "fetches a state from another server"
	if found.Applied == 0 {
		next = "rebuilds the state from it"
	} else if s.isAlone(found) {
		if d.Damage() != nil && d.RecheckDamage(s.Volume) == nil {
			return nil
		}
		return irreplaceable(why)
	}
	return d.report(s, func() ([]string, error) { return d.setStateAside(why) }, why,
		"the server's state is damaged: it was moved aside. This server keeps its log, and "+next)
}

// readLog checks the log without the state.
func (d *Dir) readLog(s Start) (found raft.InitialState, err error) {
	if err := d.checkLog(); err != nil {
		return found, err
	}
	err = s.Volume.WithLog(d.Server(), func(log *raftlog.Log) (err error) {
		if err = log.Claim(s.NodeID); err == nil {
			found, err = log.InitialState()
		}
		return err
	})
	return found, err
}

// isAlone also knows a cluster that has shrunk to this server.
func (s Start) isAlone(found raft.InitialState) bool { return s.Alone || s.isSoleMember(found) }

// isSoleMember tells whether the log names no other server. One that is catching up has a configuration of long ago,
// which does not count.
func (s Start) isSoleMember(found raft.InitialState) bool {
	config, last := found.Config, raft.Position{Index: found.Applied, Term: found.AppliedTerm}
	for _, e := range found.Entries {
		if last = (raft.Position{Index: e.Index, Term: e.Term}); e.Config != nil {
			config = *e.Config
		}
	}
	others := slices.ContainsFunc(config.Servers, func(v raft.Server) bool { return string(v.ID) != s.NodeID })
	return !others && !last.Before(found.HardState.Admission)
}

func irreplaceable(why error) error { return errors.Join(why, ErrIrreplaceable) }

func (d *Dir) report(s Start, setAside func() ([]string, error), why error, event string) error {
	removed, err := setAside()
	if len(removed) > 0 {
		s.Log.Warn("agent: removed older copies of damaged data: only the first and the newest are kept. Test the disk",
			"removed", removed)
	}
	if err != nil {
		return errors.Join(why, fmt.Errorf("move the data aside: %w", err))
	}
	s.Log.Error("agent: "+event, "kept-in", d.NewestCopy(), "error", why)
	return nil
}
