package wire

import (
	"time"

	"concord/internal/field"
)

// Verification is what a server knows about its own files. It names none, because WhoAreYou needs no token.
type Verification struct {
	Server string // its ID
	// Age is the time since the last complete pass over all files if one has Completed, and else since the server's start.
	Age                time.Duration
	Completed, Overdue bool

	StateDamaged, LogDamaged, SmallFilesDamaged bool
	// LostUpTo is the index at which its log ended before damage, while it lacks those entries; otherwise 0.
	LostUpTo uint64
}

func (v *Verification) Fields(c *field.Coder) {
	c.String(&v.Server)
	c.Int64((*int64)(&v.Age))
	c.Bool(&v.Completed)
	c.Bool(&v.Overdue)
	c.Bool(&v.StateDamaged)
	c.Bool(&v.LogDamaged)
	c.Bool(&v.SmallFilesDamaged)
	c.Rare()
	c.Uint64(&v.LostUpTo)
}

// DamagedParts names them for operators.
func (v *Verification) DamagedParts() []string {
	parts := []string{}
	if v.StateDamaged {
		parts = append(parts, "state")
	}
	if v.LogDamaged {
		parts = append(parts, "log")
	}
	if v.SmallFilesDamaged {
		parts = append(parts, "small files")
	}
	return parts
}
