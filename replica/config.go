package replica

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
	"unicode/utf8"

	"concord/protocol"
	"concord/raft"
	"concord/replica/chunk"
	"concord/store/raftlog/wal"
	"concord/transport"
)

type addr = transport.Addr

// Config describes a server.
type Config struct {
	Machine StateMachine
	// Cluster is the name of the cluster, the same at all of its servers. A server with a name never joins a cluster
	// that has another name, and Start never forms a named cluster: [Form] does. Set it for data that matters.
	Cluster string
	// Nonvoter makes the server a read replica: it gets the log, and is never promoted. Set it at each start.
	Nonvoter bool
	// Dir is the server's folder, for its log and its snapshot. It is created if it is missing.
	Dir string
	// Transport belongs to the server, which starts and closes it, even if Start fails. The transport's address must be
	// the same at each start, unless you call [Move].
	Transport transport.Endpoint
	// Peers are the addresses at which the server looks for its cluster. If Cluster is empty, the first servers also
	// use Peers to form a new cluster. Spell each address exactly as that peer's Transport.Address does.
	Peers []string
	// Log receives messages about elections, changes of membership and problems. If it is nil, slog.Default() is used.
	Log *slog.Logger
	// Floor says where terms and indexes continue after [Form] and [Recover]. No other function uses it.
	Floor Floor
	Options
}

// Options tune a server. A field that is zero gets its default.
type Options struct {
	// Raft has the timeouts and bounds of consensus. Leave Raft.ID empty, because the server generates its ID and
	// stores it in its folder. Raft.Without may turn off any of raft.Extensions. Quorums must be majorities, because
	// changes of membership count majorities.
	Raft raft.Config
	// StabilizationTime is how long a nonvoter must have kept up before it is promoted. The default is two election
	// timeouts.
	StabilizationTime time.Duration
	// SnapshotBytes is by how many bytes the log grows between two snapshots. If the last snapshot was larger, its size
	// is used instead. Each interval varies at random by up to a quarter, so that servers do not snapshot together. The
	// default is 64 MiB.
	SnapshotBytes int64
	// AllowDivergence makes the server log ErrDiverged instead of stopping. Set it for an upgrade that changes only the
	// form of results.
	AllowDivergence bool
	// ConcurrentReads lets the functions passed to Read and ReadStale run concurrently. They must then change nothing.
	ConcurrentReads bool
}

// MaxCommandBytes is the size of the largest command.
const MaxCommandBytes = 8 << 20

func (o Options) withDefaults() Options {
	o.Raft = o.Raft.WithDefaults()
	o.StabilizationTime = cmp.Or(o.StabilizationTime, 2*o.Raft.ElectionTimeout)
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, 64<<20)
	return o
}

func (o Options) validate() error {
	var problems []error
	if o.Raft.ID != "" {
		problems = append(problems, errors.New("leave Raft.ID empty: each folder gets its own ID"))
	}
	if o.Raft.Without&raft.OwnTermCommit != 0 {
		problems = append(problems, errors.New("Raft.Without has OwnTermCommit, which would lose committed commands: "+
			"take it out"))
	}
	if q := o.Raft.Quorums; q != nil && q != (raft.Majority{}) && q != (raft.Flexible{}) {
		problems = append(problems, errors.New("leave Raft.Quorums nil: a replica supports only majorities"))
	}
	if o.StabilizationTime < 0 || o.SnapshotBytes < 0 {
		problems = append(problems, errors.New("StabilizationTime and SnapshotBytes must not be negative"))
	}
	if most := transport.MaxStream - MaxCommandBytes - 1<<20; o.Raft.MaxAppendBytes > most {
		problems = append(problems, fmt.Errorf("Raft.MaxAppendBytes must be at most %d, to fit into a message", most))
	}
	o.Raft.ID = "any"
	return errors.Join(append(problems, o.Raft.Validate())...)
}

// logSizes keeps a file of the log smaller than what a compaction drops.
func (o Options) logSizes() wal.Sizes {
	segment := min(max(o.SnapshotBytes/4, 1<<10), 16<<20)
	return wal.Sizes{Segment: segment, Ahead: segment / 16}
}

// messageBytes bounds a chunk of a snapshot, and a batch of several commands.
func (o Options) messageBytes() int { return min(chunk.Bytes, o.Raft.MaxAppendBytes) }

// windowBytes bounds the committed entries that wait in memory for the state machine.
func (o Options) windowBytes() int { return 2 * min(o.Raft.CacheBytes, 1<<29) }

// maxNameBytes bounds Config.Cluster, which is part of many messages.
const maxNameBytes = 255

// validate checks a Config that has its defaults.
func (c *Config) validate(env *protocol.Env) error {
	switch {
	case env.Self == "" || slices.Contains(env.Peers, ""):
		return errors.New("an address is empty: check the transport's Address, and Peers")
	case len(c.Cluster) > maxNameBytes || !utf8.ValidString(c.Cluster):
		return fmt.Errorf("the name in Cluster must be UTF-8, and have at most %d bytes", maxNameBytes)
	case c.Nonvoter && c.Cluster == "" && slices.Contains(env.Peers, env.Self):
		return errors.New("a Nonvoter cannot be one of the first servers: take its own address out of its Peers")
	}
	return errors.Join(validateMachine(c.Machine), c.Floor.validate(), c.Options.validate())
}

// Protocol returns the server as a node that any host of package protocol can run. The host supplies Dir, Transport,
// Peers and Log, so those fields of c are not used. Start runs the node on this computer, and package lab runs it under
// simulated faults. Use [Connect] to call a node that another host runs.
func (c Config) Protocol() protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) { return open(env, c) }
}

// Protocol is [Config.Protocol] for a voter of a cluster without a name.
func Protocol(machine StateMachine, o Options) protocol.Protocol {
	return Config{Machine: machine, Options: o}.Protocol()
}
