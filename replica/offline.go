package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"concord/protocol"
	"concord/protocol/runner"
	"concord/raft"
	"concord/store/raftlog/wal"
	"concord/transport"
)

// Form prepares a folder as the only voter of a new cluster, which gets a new ID. Start the server afterwards with the
// same Config, and let the other servers join with empty folders.
//
// The cluster begins with the backup in from, which [Replica.Backup] wrote, and its terms and indexes continue as
// [Floor] says. If from is nil, it begins with the present state of the Machine. If the folder already has a cluster,
// the error wraps [fs.ErrExist].
//
// Call Form once, at one server, and not as a part of each start: after the loss of a disk, it would form a second
// cluster. Like Recover and Move, Form takes the server's address from cfg.Transport, and neither starts nor closes the
// transport.
func Form(cfg Config, from io.Reader) error {
	return offline(cfg, func(f *folder) error { return f.form(from) })
}

// Recover is for a cluster that has lost its quorum for good. It rewrites the folder of a stopped server, so that the
// server is the only voter of a new cluster, the successor. The server may be a nonvoter, and may have a new address.
// Start it afterwards, and let the other servers join with empty folders. Keep their old folders, and a copy of this
// server's folder: Recover cannot be undone.
//
// Recover applies the whole log, also commands that were never acknowledged, or that a later leader has dropped. What
// only the lost servers had is lost. So choose the survivor with the highest Raft.LastTerm in its Status, and among
// equal terms the highest Raft.LastIndex.
//
// The successor has a new ID, so the old servers cannot disturb it. Keep them stopped all the same, because a quorum of
// them may continue the old cluster: see "Old servers after a recovery" in the package comment. Rehearse on a copy only
// at other addresses. Config.Nonvoter must be unset.
//
// Terms and indexes continue as [Floor] says. A Durable machine that skips indexes gets a Snapshot and a Restore,
// so its disk needs room for those.
//
// Recover also repairs a cluster's only server whose log has lost all records of where it ends.
func Recover(cfg Config) error {
	return withoutNetwork(cfg, func(env *protocol.Env) error {
		if env.Files != nil && wal.GiveUpEnd(env.Files, filepath.Join(env.Dir, "log"), requireRecovery) {
			env.Log.Error("replica: the log has lost COMMIT and its copy, so it may lack its last commands: test the disk")
		}
		return withFolder(env, cfg, (*folder).recover)
	})
}

// requireRecovery keeps a folder from starting until Recover has finished. Its log may have lost the entries that added
// other servers, so under its old ID it could lead beside them.
func requireRecovery(log *wal.Log) error {
	f := folder{log: log}
	if err := f.readRecord(); err != nil {
		return err
	}
	f.self.Unfinished = cmp.Or(f.self.Unfinished, recoverCall)
	return errors.Join(f.save(0), f.save(0)) // It is written twice, because a start drops a damaged last batch.
}

// Move changes the folder of a stopped server so that the server can start at the address of cfg.Transport. The server
// keeps its ID and its vote, so never move a copy of a folder. After its start, the server must reach one member, at an
// address that it knows or through its Peers. Start no empty server at the old address until Status shows the new
// address, because the empty server would replace the moved server.
func Move(cfg Config) error { return offline(cfg, (*folder).move) }

// simulated is a Transport of the lab, whose folder is on a virtual disk.
type simulated interface{ SimulatedEnv() *protocol.Env }

// offline works on a locked folder, without a network.
func offline(cfg Config, work func(*folder) error) error {
	return withoutNetwork(cfg, func(env *protocol.Env) error { return withFolder(env, cfg, work) })
}

func withoutNetwork(cfg Config, work func(*protocol.Env) error) error {
	if lab, ok := cfg.Transport.(simulated); ok {
		return work(lab.SimulatedEnv())
	}
	host := runner.Config{Dir: cfg.Dir, Peers: cfg.Peers, Log: cfg.Log}
	if cfg.Transport != nil {
		host.Transport = unplugged(cfg.Transport.Address())
	}
	r, err := runner.Start(host, func(env *protocol.Env) (protocol.Node, error) {
		return unplugged(env.Self), work(env)
	})
	if err == nil {
		err = r.Close()
	}
	if err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return nil
}

func withFolder(env *protocol.Env, cfg Config, work func(*folder) error) error {
	var opened *folder
	err := openFolder(env, cfg, func(f *folder) error {
		opened = f
		return work(f)
	})
	if err != nil {
		return err
	}
	return opened.close()
}

// unplugged is an endpoint that reaches nobody, and a node that does nothing.
type unplugged addr

func (u unplugged) Address() addr          { return addr(u) }
func (unplugged) Start(transport.Handler)  {}
func (unplugged) Send(transport.Envelope)  {}
func (unplugged) Close() error             { return nil }
func (unplugged) OnMessage(addr, []byte)   {}
func (unplugged) OnTimer()                 {}
func (unplugged) OnRequest(*protocol.Call) {}

const (
	formCall    = "Form"
	recoverCall = "Recover"
)

// hasCluster tells whether the folder has, or has had, the data of a cluster.
func (f *folder) hasCluster() (bool, error) {
	names, err := f.env.Files.List(f.env.Dir)
	return slices.Contains(names, snapshotName) || f.log.State().LastIndex > 0, err
}

// begin gives the folder a new ID, and keeps it from starting until finish.
func (f *folder) begin(call string) error {
	if f.cfg.Nonvoter {
		return fmt.Errorf("%s makes the server the only voter: unset Nonvoter, here and at its next start", call)
	}
	f.self = record{ID: newID(f.env, false), Address: f.env.Self, Unfinished: call}
	if f.log.Identity() == "" {
		if err := f.log.Claim(string(f.self.ID)); err != nil {
			return err
		}
	}
	return f.save(0)
}

// successor returns the first state of a new cluster, whose indexes and terms are above those of an earlier state.
func (f *folder) successor(of summary, floor Floor) ledger {
	index, term := of.Meta.Index+1, max(of.Meta.Term, f.log.State().HardState.Term)+1
	voter := raft.Server{ID: f.self.ID, Address: string(f.env.Self), Suffrage: raft.Voter}
	of.configure(index, raft.Configuration{Cluster: randomName(f.env), Servers: []raft.Server{voter}})
	of.Meta.Index, of.Meta.Term, of.Expired = index, term, of.Clock
	floor.raise(&of)
	return ledger{summary: of}
}

// floorAfter returns the floor for a restore of a state.
func (f *folder) floorAfter(of summary) Floor {
	of.Meta.Term = max(of.Meta.Term, f.log.State().HardState.Term)
	floor := f.cfg.Floor.after(&of)
	if floor.Index == 0 {
		f.env.Log.Warn("replica: the indexes of lost commands will be issued again: if they are fencing tokens, call "+
			"Recover with Config.Floor.SkipIndexes before you start this server", "server", f.env.Self, "next", of.Commands+1)
	}
	return floor
}

// saveSuccessor saves the machine's present state as the first of a new cluster. A durable machine and its checkpoint
// cannot change their index in one step. So it gets a new one from a full snapshot, which is restored again after a crash.
func (f *folder) saveSuccessor(of summary, floor Floor) (err error) {
	a := f.applier
	a.ledger = f.successor(of, floor)
	if err := f.save(a.Meta.Term); err != nil {
		return err
	}
	if a.durable == nil || a.Commands == of.Commands {
		_, err = f.saveState()
	} else if err = f.store.write(snapshotName, a.capture()); err == nil {
		_, err = f.load()
	}
	return err
}

// finish lets the log begin behind the saved state, and the folder start.
func (f *folder) finish(what string) error {
	a := f.applier
	if err := f.log.Write(wal.Task{HardState: &raft.HardState{Term: a.Meta.Term}, Reset: &a.Meta}); err != nil {
		return err
	}
	f.self.Unfinished = ""
	if err := f.save(0); err != nil {
		return err
	}
	f.env.Log.Info("replica: "+what, "server", f.env.Self, "id", a.Meta.Config.Cluster, "commands", a.Commands)
	return nil
}

func (f *folder) form(from io.Reader) error {
	taken, err := f.hasCluster()
	if taken && f.self.Unfinished != formCall {
		return fmt.Errorf("it has a cluster's data (%w): Start it, or give Form an empty folder"+keepFolder, fs.ErrExist)
	}
	if err == nil {
		err = f.begin(formCall)
	}
	if err == nil {
		err = f.openMachine()
	}
	if err != nil {
		return err
	}
	first := summary{Name: f.cfg.Cluster, Founders: f.env.Peers, Commands: f.opened}
	if len(first.Founders) == 0 { // it would pass for a cluster of concord.3, whose invitations every server accepts
		first.Founders = []addr{f.env.Self}
	}
	if from == nil {
		err = f.saveSuccessor(first, f.cfg.Floor)
	} else {
		err = f.restoreBackup(first, from)
	}
	if err != nil {
		return err
	}
	return f.finish("formed a new cluster")
}

// restoreBackup saves a backup under a new ledger, and restores the machine from it. It takes over no members: the
// cluster of the backup may still run.
func (f *folder) restoreBackup(first summary, from io.Reader) error {
	h, state, err := readSnapshot(from)
	if err == nil && h.checkpoint {
		err = errCorruptSnapshot
	}
	if err == nil {
		first.Commands, first.Gap, first.Meta.Index, first.Meta.Term = h.Commands, h.Gap, h.Meta.Index, h.Meta.Term
		err = f.store.write(snapshotName, &contents{ledger: f.successor(first, f.floorAfter(first)), state: state,
			interrupted: &f.applier.interrupted})
	}
	if errors.Is(err, errCorruptSnapshot) {
		return errors.New("the backup is damaged, cut short, or not one that Backup wrote: to begin with other data, " +
			"load it into the Machine and pass nil")
	}
	if err == nil {
		_, err = f.load()
	}
	return err
}

// progressEvery is how often a long recovery says how far it is.
const progressEvery = 10 * time.Second

func (f *folder) recover() error {
	if err := f.needsCluster(); err != nil {
		return err
	}
	err := f.openMachine()
	if err == nil {
		_, err = f.load()
	}
	if err == nil {
		err = f.checkLog()
	}
	if err == nil {
		err = f.begin(recoverCall) // from now on, the machine may have commands that were never committed
	}
	a, last := f.applier, f.log.State().LastIndex
	for told := f.env.Now(); err == nil && a.Meta.Index < last; a.forgetOutcomes() {
		var entries []raft.Entry
		if entries, err = f.log.Entries(a.Meta.Index+1, last, runBytes); err == nil {
			err = a.run(entries)
		}
		if now := f.env.Now(); now-told >= progressEvery {
			told = now
			f.env.Log.Info("replica: recovering", "server", f.env.Self, "entry", a.Meta.Index, "of", last)
		}
	}
	if err != nil {
		return err
	}
	a.Kept = logEnd{a.Meta.Config.Cluster, a.Meta.Term, a.Meta.Index}
	if err := f.saveSuccessor(a.summary, f.floorAfter(a.summary)); err != nil {
		return err
	}
	return f.finish("recovered the cluster")
}

// checkLog makes sure that the log continues the state. It does not load a long backlog.
func (f *folder) checkLog() error {
	_, err := f.log.Resume(f.committed())
	return err
}

func (f *folder) needsCluster() error {
	taken, err := f.hasCluster()
	if err == nil && (!taken || f.self.Unfinished == formCall) {
		err = errors.New("it has no cluster's data: check Dir")
	}
	return err
}

func (f *folder) move() error {
	if f.self.ID == "" {
		return errors.New("it belongs to no server: check Dir")
	}
	f.self.Address = f.env.Self
	return f.save(0)
}
