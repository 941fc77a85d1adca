package divergence

import "time"

// Checksum says what the results of the entries in (From, To] should be. In round 0 it is from a stamp of the leader of
// Term. In a later round it is a verdict, with which a majority has replaced the checksum of the round before. Its JSON is
// part of messages and of a server's folder.
type Checksum struct {
	Term, From, To, Sum uint64
	Round               uint64 `json:",omitempty"`
}

// Result is an entry that the state machine has applied.
type Result struct {
	Index   uint64
	Receipt []byte // has the results of the entry's commands
	// Stamp is the leader's checksum of earlier entries. In an entry without a stamp, it covers no entries.
	Stamp Checksum
}

// difference is a checksum, and this server's other sum of the same entries.
type difference struct {
	against Checksum
	own     uint64
}

// Recollection is what a folder knows of the results that have led to its state.
type Recollection struct {
	Sums Sums
	// differences are the stamps inside a durable machine's state that its receipts contradict. Only the first of each term
	// is kept, because a verdict against that stamp voids the term's later ones.
	differences []difference
}

// Add takes a run that a durable machine had applied before a restart, with the saved receipts. It compares the run's
// stamps at once, because Sums forgets the beginning of a long log.
func (r *Recollection) Add(run []Result) {
	r.Sums.add(run)
	for i := range run {
		stamp, n := run[i].Stamp, len(r.differences)
		own, known := r.Sums.between(stamp.From, stamp.To)
		if known && own != stamp.Sum && (n == 0 || r.differences[n-1].against.Term != stamp.Term) {
			r.differences = append(r.differences, difference{stamp, own})
		}
	}
}

// Load continues from a state at an index, which the server has loaded from its folder or installed from a snapshot. A
// doubt about the former state ends. An empty folder has the zero Recollection.
func (c *Core) Load(now time.Duration, r Recollection, index uint64) []Effect {
	if r.Sums.running == nil {
		r.Sums = newSums(index)
	}
	c.comparison = comparison{sums: r.Sums, differences: r.differences, released: index, checked: index}
	c.replayed = max(c.replayed, index)
	c.compare(now)
	return c.finish()
}

// Appended notes that the log has got entries from an index on. They are new, also where they replace entries that the
// folder had at the start.
func (c *Core) Appended(first uint64) { c.replayed = min(c.replayed, first-1) }

// Applied takes the run of entries that the machine has just applied. The server must show none of its results, and apply
// no further run, until a Release. The entries up to joined date from before the server was a member; 0: the run has
// no such entries.
func (c *Core) Applied(now time.Duration, run []Result, joined uint64) []Effect {
	c.uncompared, c.replayed = run, max(c.replayed, joined)
	c.sums.add(run)
	c.compare(now)
	return c.finish()
}

// compare checks this server's results against the verdicts, and against the stamps of the loaded state and of the last
// run. It pauses at a difference, and is called again when the doubt has ended.
func (c *Core) compare(now time.Duration) {
	if c.doubt != nil {
		return
	}
	for _, verdict := range c.verdicts {
		if !c.passes(now, verdict) {
			return
		}
	}
	for ; len(c.differences) > 0; c.differences = c.differences[1:] {
		if d := c.differences[0]; !c.verdicts.Overrule(d.against) && !c.tolerates(now, d) {
			return
		}
	}
	if len(c.uncompared) == 0 {
		return
	}
	last := c.uncompared[len(c.uncompared)-1].Index
	for ; len(c.uncompared) > 0; c.uncompared = c.uncompared[1:] {
		stamp := c.uncompared[0].Stamp
		if c.verdicts.Overrule(stamp) {
			continue
		}
		if !c.passes(now, stamp) {
			return
		}
		c.checked = max(c.checked, stamp.To)
	}
	c.uncompared, c.released = nil, last
	c.emit(Release{})
}

// passes tells whether this server may go on past a checksum. It can judge only the entries whose sums it has.
func (c *Core) passes(now time.Duration, expected Checksum) bool {
	own, known := c.sums.between(expected.From, expected.To)
	return !known || own == expected.Sum || c.tolerates(now, difference{expected, own})
}

// tolerates tells whether this server may go on despite a difference, and begins a doubt if not.
func (c *Core) tolerates(now time.Duration, d difference) bool {
	if c.cfg.AllowDivergence {
		c.emit(Tolerate{d.against})
	} else {
		c.beginDoubt(now, d)
	}
	return c.cfg.AllowDivergence
}

// OwnSums returns the sums of this server's results, for a snapshot.
func (c *Core) OwnSums() Sums { return c.sums }

// Replaying tells whether the machine has yet to apply entries that were not new to this server.
func (c *Core) Replaying() bool { return c.released < c.replayed }

// NextStamp returns the checksum with which the leader of a term covers the results that no stamp has covered yet. Its Sum
// is 0 if there are none. appliedTerm is the term of the last entry that was released.
func (c *Core) NextStamp(term, appliedTerm uint64) Checksum {
	stamp := Checksum{Term: term, From: max(c.checked, c.sums.first), To: c.released}
	// A replay must first pass the stamps in the log. A stamp of a replay's wrong results would stop the right program, too.
	if c.Replaying() && appliedTerm < term {
		stamp.To = stamp.From
	}
	stamp.Sum, _ = c.sums.between(stamp.From, stamp.To)
	return stamp
}

// Stamped notes that this server has proposed a stamp of the entries up to an index.
func (c *Core) Stamped(to uint64) { c.checked = to }
