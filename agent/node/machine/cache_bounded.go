package machine

// boundedMap is a map whose entries take a bounded amount of memory. Its zero value is empty.
type boundedMap[E interface{ size() int }] struct {
	entries map[string]E
	bytes   int
	refused uint // entries that found it full
}

const (
	// maxBoundedBytes bounds all entries, and maxEntryBytes each of them.
	maxBoundedBytes = 8 << 20
	maxEntryBytes   = 32 << 10
	// admitEvery tells that a full map takes one of so many entries. Those that are read often soon get in, and a
	// client that reads each key once neither pushes them out nor pays for it.
	admitEvery = 32
)

// admits tells whether to put an entry of some size, and makes room for it.
func (b *boundedMap[E]) admits(size int) bool {
	if size > maxEntryBytes {
		return false
	}
	if b.bytes+size <= maxBoundedBytes {
		return true
	}
	if b.refused++; b.refused%admitEvery != 0 {
		return false
	}
	for name := range b.entries { // in random order
		if b.remove(name); b.bytes+size <= maxBoundedBytes {
			break
		}
	}
	return true
}

// put adds an entry that was admitted, under a name that has none.
func (b *boundedMap[E]) put(name string, e E) {
	if b.entries == nil {
		b.entries = map[string]E{}
	}
	b.entries[name] = e
	b.bytes += e.size()
}

func (b *boundedMap[E]) remove(name string) {
	if e, ok := b.entries[name]; ok {
		b.bytes -= e.size()
		delete(b.entries, name)
	}
}
