package store

// OnDisk is a store that shares a disk with others, and can use less of it at the price of more work.
type OnDisk interface {
	// Usage is zero if the store is closed or has failed.
	Usage() Usage
	// SetShort tells whether the store should free all the space that it can, and how many bytes it may take for that.
	SetShort(short bool, room int64)
}

// Usage is what a store needs of its disk, in bytes.
type Usage struct {
	// Live is the size of the files in use, and Unflushed that of the commits that are still in memory.
	Live, Unflushed int64
	// Compaction is how much more it may take for a moment, while it rewrites files.
	Compaction int64
}
