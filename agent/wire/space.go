package wire

import "concord/internal/field"

// Space is how full a server's disk is, in bytes.
type Space struct {
	// Applied is the index of the last entry whose bytes are counted.
	Applied uint64
	// Total is the size of the file system. Free is what the server could still write there, with its reserve, once its
	// state is flushed.
	Total, Free int64
	// Reserve is how much of that it tries to keep from other programs.
	Reserve int64
	// Compaction is the room that a compaction of its state may need.
	Compaction int64
	// Grown is by how much its state has grown since it has had no room for new data.
	Grown int64
	// Refusing tells that the leader refuses writes that add data, as far as this server knows.
	Refusing bool
	// StateBytes is the size of its state; 0: it does not say.
	StateBytes int64
}

func (s *Space) Fields(c *field.Coder) {
	c.Uint64(&s.Applied)
	c.Int64(&s.Total)
	c.Int64(&s.Free)
	c.Int64(&s.Reserve)
	c.Int64(&s.Compaction)
	c.Int64(&s.Grown)
	c.Bool(&s.Refusing)
	c.Rare()
	c.Int64(&s.StateBytes)
}

// Margin is the room on a file system of some size for the writes that go on when new data is refused.
func Margin(total int64) int64 { return min(max(total/16, 1<<20), 64<<20) }

// Room is how much new data the server takes. It is negative if the server lacks that much.
func (s *Space) Room() int64 { return s.Free - s.Reserve - s.Compaction - Margin(s.Total) }

// IsShort tells whether the server should give back all the space that it can.
func (s *Space) IsShort() bool { return s.Room() < 2*Margin(s.Total) }
