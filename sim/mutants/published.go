package mutants

// published are bugs that other implementations had. The judges were written with knowledge of them.
var published = []Mutant{
	{Name: "vote-counted-twice", What: "a candidate counts a duplicated vote again",
		Source: "xraft issue 27, https://github.com/xnnyygn/xraft/issues/27; " +
			"akka-raft issue 45, https://github.com/ktoso/akka-raft/issues/45",
		File: "raft/election.go", Old: "!voted && n.config().HasVoter(from) {",
		New: "(!voted || granted && from != n.cfg.ID && n.role == Candidate) && n.config().HasVoter(from) {"},
	{Name: "old-vote-counted", What: "a candidate counts a vote of an earlier term",
		Source: "akka-raft issue 46, https://github.com/ktoso/akka-raft/issues/46",
		File:   "raft/step.go", Old: "		n.refuseOldTerm(m)\n		return false\n",
		New: "		n.refuseOldTerm(m)\n		return m.Type == MsgVoteReply && !m.Reject && n.role == Candidate\n"},
	{Name: "vote-erased", What: "a leader that steps down in its own term forgets its vote",
		Source: "Hazelcast pull request 16643, https://github.com/hazelcast/hazelcast/pull/16643",
		File:   "raft/node.go", Old: "	if term > n.hs.Term {\n", New: "	if term > n.hs.Term || n.lead != nil {\n"},
	{Name: "prevote-hides-term", What: "a server does not adopt the higher term of a rejected pre-vote", Liveness: true,
		Source: "etcd issue 8243, https://github.com/etcd-io/etcd/issues/8243, where no such rejection was sent",
		File:   "raft/step.go", Old: "		fallthrough\n", New: "		return false\n"},

	{Name: "ack-whole-log", What: "a follower acknowledges its whole log, beyond what the append has checked",
		Source: "CCF pull request 6001, https://github.com/microsoft/CCF/pull/6001",
		File:   "raft/append.go", Old: "r.Match = min(last, n.log.stable)", New: "r.Match = n.log.stable"},
	{Name: "reject-sets-match", What: "a leader takes the hint of a rejection for the follower's match index",
		Source: "CCF issue 5325, https://github.com/microsoft/CCF/issues/5325",
		File:   "raft/replicate.go", Old: "n.lead.due, f.rewoundAt = true, n.now",
		New: "n.lead.due, f.rewoundAt, f.Match = true, n.now, f.Next-1"},

	{Name: "removed-leader-counts", What: "a leader that has removed itself still counts itself for a quorum",
		Source: "Camunda pull request 15232, https://github.com/camunda/camunda/pull/15232",
		File:   "raft/leader.go", Old: "	if l.voter {\n		values = append(values, self)\n	}\n",
		New: "	values = append(values, self)\n"},
	{Name: "restart-forgets-config",
		What:   "after a restart, a configuration at the end of the log is in force only once it is committed",
		Source: "Camunda issue 57389, https://github.com/camunda/camunda/issues/57389",
		File:   "raft/node.go", Old: "	n.configs.add(st.Entries)\n",
		New: `	if k := len(st.Entries) - 1; k >= 0 && st.Entries[k].Index > 1 {
				n.configs.add(st.Entries[:k])
			} else {
				n.configs.add(st.Entries)
			}
`,
		Also: &Mutant{File: "raft/leader.go", Old: "		n.log.committed = index\n",
			New: `		for _, e := range n.log.slice(n.log.committed+1, index+1) {
					if e.Type == EntryConfig && e.Index > n.configs.current().index {
						if n.configs.add([]Entry{e}); n.lead != nil {
							n.memberships()
						}
					}
				}
				n.log.committed = index
`}},

	{Name: "snapshot-keeps-config", What: "an uncommitted configuration survives the snapshot that replaces its entry",
		Source: "openraft issue 1808, https://github.com/databendlabs/openraft/issues/1808",
		File:   "raft/install.go", Old: "	n.configs = configs{{index: meta.ConfigIndex,",
		New: `	if c := *n.configs.current(); c.index > meta.ConfigIndex && c.index <= meta.Index {
				n.configs = configs{c}
				return
			}
			n.configs = configs{{index: meta.ConfigIndex,`},
	{Name: "snapshot-before-term", What: "a snapshot is installed before the term of its leader is on the disk",
		Source: "No report of this very bug was found. In Nexus pull request 4215, " +
			"https://github.com/nexi-lab/nexus/pull/4215, a snapshot was durable before the hard state's commit index",
		File: "raft/install.go",
		Old:  "	if n.hs != n.out.hsDurable || n.log.stable < n.log.last() || len(n.out.writes) > 0 ||",
		New: `	entries := false
			for _, w := range n.out.writes {
				entries = entries || w.last > 0
			}
			if n.log.stable < n.log.last() || entries ||`},

	{Name: "read-joins-round", What: "a read joins a round of heartbeats that began before it",
		Source: "TiKV issue 7971, https://github.com/tikv/tikv/issues/7971",
		File:   "raft/read.go", Old: "	n.lead.reads.queued = append(n.lead.reads.queued, r)\n",
		New: `	if len(n.lead.reads.running) > 0 {
				n.lead.reads.running = append(n.lead.reads.running, r)
				return
			}
			n.lead.reads.queued = append(n.lead.reads.queued, r)
`},
	{Name: "any-read-reply", What: "a follower takes the read index of an earlier request for that of its present one",
		Source: "No report of this very bug was found. In etcd issue 20418, " +
			"https://github.com/etcd-io/etcd/issues/20418, late responses for one read confirmed another at the leader",
		File: "raft/read.go", Old: " || a.running[0] != m.ReadID", New: ""},
	{Name: "read-ids-restart", What: "a server numbers its reads from the beginning after each restart",
		Source: "TiKV issue 4764, https://github.com/tikv/tikv/issues/4764",
		File:   "agent/node/read.go", Old: "	rs.confirm.last = s.n.rng.Fork(\"reads\").Uint64() >> 2\n", New: ""},
	{Name: "lease-before-commit", What: "a leader uses its lease before it has committed an entry of its term",
		Source: "TiKV pull request 6340, https://github.com/tikv/tikv/pull/6340",
		File:   "raft/read.go", Old: "!n.cfg.has(Leases) || !n.ready() ||", New: "!n.cfg.has(Leases) ||"},
	{Name: "lease-without-margin", What: "a leader's lease has no margin for the drift of clocks",
		Source: "TiKV issue 9728, https://github.com/tikv/tikv/issues/9728, where the error was that of counting ticks",
		File:   "raft/read.go", Old: "return start + n.cfg.leaderLease(), false",
		New: "return start + n.cfg.LeaseTimeout, false"},
	{Name: "consistent-by-lease", What: "a leader answers consistent reads by its lease",
		Source: "Consul issue 54, https://github.com/hashicorp/consul/issues/54, before Consul had that mode",
		File:   "agent/node/read.go", Old: "	rs.readIndex(c, rs.run)\n",
		New: readByLease("wire.Consistent")},

	{Name: "accuser-confirms", What: "the author of a suspicion counts as a confirmation of it", Liveness: true,
		Source: "memberlist commit 59781de9, before its release, " +
			"https://github.com/hashicorp/memberlist/commit/59781de9b055ff205675a4f07ed1498ce6b4d862",
		Preset: Pools, File: "swim/lifeguard.go",
		Old: "slices.Contains(s.authors, author)", New: "slices.Contains(s.authors[1:], author)"},
	{Name: "old-alive-resets-timer", What: "an outdated claim that a suspect is alive starts its timeout again",
		Liveness: true,
		Source:   "memberlist pull request 82, in its review, https://github.com/hashicorp/memberlist/pull/82",
		Preset:   Pools, File: "swim/suspicion.go", Old: "	same := u.State == StateSuspect &&",
		New: `	if u.State == StateAlive && m.claim.State == StateSuspect {
				s := newSuspicion(&n.cfg, n.members.size(), n.now, m.claim.From)
				n.members.deadlines.set(m, s.end()).suspicion = s
			}
			same := u.State == StateSuspect &&`},
	{Name: "ping-for-anybody", What: "a member acknowledges a ping for an earlier one at its address", Liveness: true,
		Source: "Serf issue 115, https://github.com/hashicorp/serf/issues/115",
		File:   "swim/probe.go", Old: "	if m.Target != n.cfg.Name {\n", New: "	if false {\n"},
}
