package wire

import (
	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/field"
	"concord/internal/msgpack/codec"
)

type (
	// UpgradeStatus asks the leader for the format levels of the cluster and its servers (/v1/operator/upgrade).
	UpgradeStatus struct{ none }
	// UpgradeStatusHere asks any server the same. That works without a leader.
	UpgradeStatusHere struct{ none }
	// FinishUpgrade raises the cluster's format level to that of its servers, which ends the rollback.
	FinishUpgrade struct{ none }
)

// Upgrade answers UpgradeStatus, UpgradeStatusHere and FinishUpgrade. Package catalog/level names its levels.
type Upgrade struct {
	// Level is the most that the cluster writes. A server can be rolled back to a release with this level.
	Level uint8
	// Newest is the level of the server that responds.
	Newest uint8
	// Servers are all those of the Raft configuration.
	Servers []ServerLevel
}

func (u *Upgrade) Fields(c *field.Coder) {
	c.Uint8(&u.Level)
	c.Uint8(&u.Newest)
	field.List(c, &u.Servers, field.Value)
}

// ServerLevel is the format level of a server's release.
type ServerLevel struct {
	ID    string
	Level uint8 // 0: unknown
}

func (s *ServerLevel) Fields(c *field.Coder) {
	c.String(&s.ID)
	c.Uint8(&s.Level)
}

// kindLevels is a number that no command has. Releases that do not know Levels therefore fail to decode it, and like
// any malformed command it has no effect there.
const kindLevels = 0

// Levels is the entry of the log in which a leader records format levels (agent/node/upgrade/DESIGN.md). Package agent/node/machine keeps
// the last one.
type Levels struct {
	// Allowed is the most that the cluster may write: the level of the release that it was upgraded from, until the
	// upgrade is finished.
	Allowed uint8
	// Final raises the level of the stored data to Allowed. Earlier releases stop at such an entry.
	Final bool
	// Servers are those whose level is known to be above that of the stored data.
	Servers []ServerLevel
}

// Fields describes Levels. The number of its kind comes first, as in all commands.
func (l *Levels) Fields(c *field.Coder) {
	var needs uint8
	if l.Final && l.Allowed > level.Oldest {
		needs = l.Allowed
	}
	c.Mark(kindMarked, needs, catalog.NewestCommand())
	kind := uint8(kindLevels)
	c.Kind(&kind, "levels", []uint8{kindLevels})
	c.Uint8(&l.Allowed)
	c.Bool(&l.Final)
	field.List(c, &l.Servers, field.Value)
}

// AppendLevels appends the encoded entry to dst.
func AppendLevels(dst []byte, l *Levels) []byte { return appendMessage(dst, l) }

// IsLevels tells whether a command of the log is a Levels.
func IsLevels(p []byte) bool { return isKind(p, kindLevels) }

// DecodeLevels decodes what AppendLevels wrote.
func DecodeLevels(p []byte) (Levels, error) { return decodeMessage[Levels](p) }

// isKind tells whether an encoded command, marked or not, is of a kind.
func isKind(p []byte, want uint8) bool {
	r := codec.Begin(p)
	r.Fields(1)
	kind := r.Small()
	if kind == kindMarked {
		r.Small()
		kind = r.Small()
	}
	return kind == want && r.Err == nil
}
