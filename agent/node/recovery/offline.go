package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"concord/agent/node/datadir"
	"concord/agent/node/runner"
	"concord/raft"
	"concord/store/raftlog"
)

// Server is a stopped server, with its data directory open and locked.
type Server struct {
	ID   raft.ID
	dir  *datadir.Dir
	disk *runner.Disk
}

// Found has the facts from a server's disks.
type Found struct {
	Term     uint64
	VotedFor raft.ID // empty: nobody in this term
	// First and Last are the indexes of the log; it is empty if Last is before First.
	First, Last uint64
	// Applied is the index that the state durably contains.
	Applied uint64
	// Stateless says that there is no state. Applied is then the index behind which the log begins.
	Stateless bool
	// Config is the configuration in force, which came with the entry ConfigIndex.
	Config      raft.Configuration
	ConfigIndex uint64
}

// Open opens the data directory of a server. It fails with datadir.ErrInUse while the server runs, and
// with ErrNothing if there is no server's data.
func Open(dataDir string) (*Server, error) {
	dir, err := datadir.OpenExisting(dataDir)
	if err != nil {
		return nil, err
	}
	s, err := open(dir)
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return s, nil
}

// serverID fails with ErrNothing if a directory has no server's data.
func serverID(dir *datadir.Dir) (string, error) {
	id, err := dir.FoundID()
	if _, missing := os.Stat(dir.Server()); err == nil && (missing != nil || id == "") {
		err = cmp.Or(dir.Check(), fmt.Errorf("%w: %s is not the data directory of a server", ErrNothing, dir.Path()))
	}
	return id, err
}

func open(dir *datadir.Dir) (*Server, error) {
	id, err := serverID(dir)
	if err != nil {
		return nil, err
	}
	if err := dir.Check(); err != nil {
		return nil, err
	}
	var failure error
	disk, err := runner.OpenDisk(dir.Server(), id, func(err error) { failure = err })
	if err != nil {
		return nil, errors.Join(err, failure)
	}
	return &Server{ID: raft.ID(id), dir: dir, disk: disk}, nil
}

// Found reads the facts from the disks.
func (s *Server) Found() Found { return foundIn(s.disk.Log.State(), s.disk.Initial().Raft) }

func foundIn(st raftlog.State, r raft.InitialState) Found {
	f := Found{Term: st.HardState.Term, VotedFor: st.HardState.VotedFor, First: st.FirstIndex, Last: st.LastIndex,
		Applied: r.Applied, Stateless: r.Stateless, Config: r.Config, ConfigIndex: r.ConfigIndex}
	for _, e := range r.Entries {
		if e.Type == raft.EntryConfig {
			f.Config, f.ConfigIndex = *e.Config, e.Index
		}
	}
	return f
}

// Lacks is the function Lacks for this server.
func (s *Server) Lacks() string { return Lacks(s.disk.Initial().Raft) }

// LastTerm is the term of the last entry. With that entry's index it decides which log is the newest.
func (s *Server) LastTerm() uint64 {
	if entries := s.disk.Initial().Raft.Entries; len(entries) > 0 {
		return entries[len(entries)-1].Term
	}
	return s.disk.Machine.Applied().Meta().Term
}

// Plan is the configuration of the given servers. If there are none, this server is the only voter in it, with its
// present address.
func (s *Server) Plan(servers []raft.Server) (raft.Configuration, error) {
	if s.disk.Log.State().LastIndex == 0 {
		return raft.Configuration{}, ErrNothing
	}
	if _, err := os.Stat(FilesIn(s.dir.Path()).PeersFile()); err == nil {
		return raft.Configuration{}, fmt.Errorf("recovery: %s exists, and the server applies it at its next start: "+
			"start the server, or remove the file", FilesIn(s.dir.Path()).PeersFile())
	}
	if s.Found().Stateless {
		return raft.Configuration{}, Refusal(datadir.ErrStateless)
	}
	if noted := s.dir.Damage(); noted != nil && !(runner.Volume{}).StateIsWhole(s.dir.Server()) {
		return raft.Configuration{}, Refusal(noted)
	}
	if err := refuseRolledBack(s.disk.Log, len(servers)); err != nil {
		return raft.Configuration{}, err
	}
	if len(servers) == 0 {
		self, ok := s.Found().Config.Server(s.ID)
		if !ok {
			return raft.Configuration{}, fmt.Errorf("recovery: this server is not in the configuration, so its address is not known: give it with -peer=%s=<ip>:<server port>", s.ID)
		}
		self.Suffrage = raft.Voter
		servers = []raft.Server{self}
	}
	return NewConfiguration(servers, s.ID)
}

// Replace gives the server the configuration.
func (s *Server) Replace(c raft.Configuration) error {
	if err := s.dir.RecheckDamage(runner.Volume{}); err != nil {
		return Refusal(err)
	}
	if err := Replace(s.disk.Log, s.disk.Machine, c); err != nil {
		return err
	}
	return s.disk.Reload()
}

// Close closes and unlocks the data directory.
func (s *Server) Close() error { return errors.Join(s.disk.Close(), s.dir.Close()) }
