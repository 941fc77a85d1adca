package mutants

// blind are bugs that other implementations had. They were chosen after the judges were finished, by somebody who had
// read neither the judges nor the walks. Do not replace one that is missed: the list is a measurement.
var blind = []Mutant{
	{Name: "vote-by-commit", What: "elections compare the last committed entries, not the last entries",
		FirstAttempt: ByJudge,
		Source:       "CCF pull request 1641, https://github.com/microsoft/CCF/pull/1641",
		File:         "raft/log.go", Old: "	return term > l.lastTerm() || term == l.lastTerm() && index >= l.last()\n",
		New: "	mine, _ := l.term(l.committed)\n	return term > mine || term == mine && index >= l.committed\n",
		Also: &Mutant{File: "raft/election.go",
			Old: "		m := Message{Type: MsgVote, To: id, LastIndex: n.log.last(), LastTerm: n.log.lastTerm()}\n",
			New: `		term, _ := n.log.term(n.log.committed)
				m := Message{Type: MsgVote, To: id, LastIndex: n.log.committed, LastTerm: term}
`,
			Also: &Mutant{File: "raft/election.go",
				Old: "Term: n.hs.Term + 1, LastIndex: n.log.last(), LastTerm: n.log.lastTerm()})",
				New: `Term: n.hs.Term + 1, LastIndex: n.log.committed,
					LastTerm: func() uint64 { term, _ := n.log.term(n.log.committed); return term }()})`}}},
	{Name: "pre-vote-sets-vote", What: "a server that grants a pre-vote records it as its vote",
		FirstAttempt: ByJudge,
		Source: "Ra commit bbd00102, " +
			"https://github.com/rabbitmq/ra/commit/bbd0010263ae8760ac6721c0ca02576c540d984f",
		File: "raft/election.go",
		Old:  "		n.send(Message{Type: MsgPreVoteReply, To: m.From, Term: m.Term})\n",
		New: "		n.hs.VotedFor = m.From\n" +
			"		n.send(Message{Type: MsgPreVoteReply, To: m.From, Term: m.Term})\n"},
	{Name: "refusal-resets-timer", What: "a server that refuses its vote restarts its election timer", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "dotNext issue 89, https://github.com/dotnet/dotNext/issues/89",
		File:         "raft/election.go",
		Old:          "		n.reply(Message{Type: MsgVoteReply, To: m.From, Reject: true})\n",
		New: `		if n.role != Leader {
					n.resetElectionTimer()
				}
				n.reply(Message{Type: MsgVoteReply, To: m.From, Reject: true})
`},
	{Name: "write-during-transfer", What: "a leader takes proposals again once it has told its successor to campaign",
		FirstAttempt: ByNothing, Liveness: true,
		Source: "hashicorp/raft pull request 581, https://github.com/hashicorp/raft/pull/581",
		File:   "raft/leader.go", Old: "	if err := n.mayPropose(); err != nil {\n",
		New: `	told := func() bool { return n.follower(n.lead.transferee).Match == n.log.last() }
			if err := n.mayPropose(); err != nil && (err != ErrTransferring || !told()) {
`},

	{Name: "commit-falls", What: "a follower takes over a commit index that is lower than its own",
		FirstAttempt: ByJudge,
		Source:       "PySyncObj issue 166, https://github.com/bakwc/PySyncObj/issues/166",
		File:         "raft/append.go", Old: "	n.commitTo(min(m.Commit, last))\n",
		New: "	n.commitTo(min(m.Commit, last))\n	n.log.committed = min(m.Commit, last)\n"},
	{Name: "match-falls", What: "a late acknowledgement lowers the follower's match index", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "raftos issue 25, https://github.com/zhebrak/raftos/issues/25",
		File:         "raft/progress/progress.go",
		Old:          "	p.Match = max(p.Match, match)\n", New: "	p.Match = match\n"},
	{Name: "durable-after-truncation", What: "entries that replace durable ones count as durable at once",
		FirstAttempt: ByJudge,
		Source: "Ra commit 39490978, " +
			"https://github.com/rabbitmq/ra/commit/394909789eb74f83729ac447594da48d3a8cde42",
		File: "raft/log.go", Old: "	l.stable = min(l.stable, index-1)\n", New: ""},
	{Name: "ack-to-next-leader", What: "a write that ends after a change of term is acknowledged to the new leader",
		FirstAttempt: ByJudge,
		Source:       "canonical/raft pull request 367, https://github.com/canonical/raft/pull/367",
		File:         "raft/node.go", Old: "	n.log.stable = stable\n",
		New: `	if stable > n.log.stable && n.out.hsDurable.Term < n.hs.Term && n.role == Follower && n.leader != "" {
				n.reply(Message{Type: MsgAppendReply, To: n.leader, Match: stable, HintIndex: n.log.last()})
			}
			n.log.stable = stable
`},

	{Name: "nonvoter-campaigns", What: "a nonvoter campaigns when its election timer fires", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "hashicorp/raft pull request 483, https://github.com/hashicorp/raft/pull/483",
		File:         "raft/election.go", Old: "	if !countedOn && !n.configs.hasVoter(n.cfg.ID) {\n",
		New: "	if _, member := n.config().Server(n.cfg.ID); !member && !countedOn && !n.configs.hasVoter(n.cfg.ID) {\n"},
	{Name: "nonvoters-keep-leader", What: "responses of nonvoters keep a leader from stepping down", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "hashicorp/raft pull request 308, https://github.com/hashicorp/raft/pull/308",
		File:         "raft/leader.go", Old: "	if deadline := contact + n.cfg.ElectionTimeout; n.now < deadline {\n",
		New: `	for _, f := range n.lead.followers {
				since := 1
				for _, g := range n.lead.followers {
					if g.lastContact >= f.lastContact {
						since++
					}
				}
				if n.lead.quorums == nil && since >= quorum.Size(n.config().Voters()) {
					contact = max(contact, f.lastContact)
				}
			}
			if deadline := contact + n.cfg.ElectionTimeout; n.now < deadline {
`},
	{Name: "nonvoters-raise-quorum", What: "a commit needs as many voters as are a majority of all members",
		FirstAttempt: ByJudge, Liveness: true,
		Source: "willemt/raft commit c4de21ed, " +
			"https://github.com/willemt/raft/commit/c4de21ed19371afe30b32686d9a9f45450c350a3",
		File: "raft/leader.go", Old: "	if index <= n.log.committed {\n",
		New: `	matches := make([]uint64, len(n.config().Servers))
			for i, s := range n.config().Servers {
				if s.Suffrage == Voter && s.ID == n.cfg.ID {
					matches[i] = n.log.stable
				} else if s.Suffrage == Voter {
					matches[i] = n.follower(s.ID).Match
				}
			}
			if n.lead.quorums == nil {
				index = quorum.Reached(matches)
			}
			if index <= n.log.committed {
`},
	{Name: "demoted-leader-stays", What: "a leader goes on leading when its own demotion is committed", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "canonical/raft pull request 235, https://github.com/canonical/raft/pull/235",
		File:         "raft/leader.go", Old: "	if n.configs.current().index <= index && !n.lead.voter {\n",
		New: "	if _, member := n.config().Server(n.cfg.ID); n.configs.current().index <= index && !member {\n"},
	{Name: "sole-voter-keeps-read", What: "a sole voter takes a nonvoter's read for its own, and does not respond",
		FirstAttempt: ByJudge, Liveness: true,
		Source: "etcd issue 10589, https://github.com/etcd-io/etcd/issues/10589",
		File:   "raft/read.go", Old: "	if m.Lease {\n",
		New: "	if n.soleVoter() {\n		n.queueRead(read{id: m.ReadID})\n		return\n	}\n	if m.Lease {\n"},

	{Name: "campaign-during-install", What: "a server campaigns while it installs a snapshot",
		FirstAttempt: ByNothing,
		Source: "canonical/raft commit 4fbd3c01, " +
			"https://github.com/canonical/raft/commit/4fbd3c01a4d5cd04328aa70d0f48bcfc1da6b494; " +
			"etcd pull request 12163, https://github.com/etcd-io/etcd/pull/12163",
		File: "raft/election.go", Old: "	if n.installPending() {\n", New: "	if false {\n",
		Also: &Mutant{File: "raft/transfer.go", Old: " || n.installPending() {", New: " {"}},
	{Name: "outdated-snapshot", What: "a snapshot that ends before the commit index is installed",
		FirstAttempt: ByJudge,
		Source: "etcd-io/raft commit f3e61d47, " +
			"https://github.com/etcd-io/raft/commit/f3e61d479d96041252162af37b39e8c75a735c5f",
		File: "raft/install.go", Old: "return s.Index <= n.log.committed || ok && term == s.Term",
		New: "return s.Index > n.log.committed && ok && term == s.Term"},

	{Name: "failed-forgotten-at-once", What: "a failed member is forgotten at once, so an old claim brings it back",
		FirstAttempt: ByJudge,
		Source: "memberlist commit 63ef41a0, " +
			"https://github.com/hashicorp/memberlist/commit/63ef41a08f845463ae968b58ca4927666ccc1f4e",
		Preset: Pools, File: "swim/reap.go", Old: "	n.members.move(m, list, n.rng)\n",
		New: `	if m.claim.State == StateDead {
				list, next = gone, n.now
			}
			n.members.move(m, list, n.rng)
`,
		// As in memberlist, the failure is still sent, and says nothing to those that do not know the member.
		Also: &Mutant{File: "swim/reap.go", Old: "	n.net.queue.drop(m.claim.Name)\n",
			New: "	if m.claim.State != StateDead {\n		n.net.queue.drop(m.claim.Name)\n	}\n",
			Also: &Mutant{File: "swim/learn.go", Old: "	if !isLive(u) && u.Age >=",
				New: "	if u.State == StateDead || !isLive(u) && u.Age >=",
				Also: &Mutant{File: "swim/node.go", Old: "	case m.age(n.now) >= n.cfg.reapAfter(m.claim):",
					New: "	case m.claim.State == StateDead || m.age(n.now) >= n.cfg.reapAfter(m.claim):"}}}},
	{Name: "old-tags-not-refuted", What: "a member ignores a claim of its own incarnation that has other tags",
		FirstAttempt: ByNothing, Liveness: true,
		Source: "memberlist commit 2595b7e2, " +
			"https://github.com/hashicorp/memberlist/commit/2595b7e29e0fb25891b9f131151020aa5ac6ba5a",
		Preset: Pools, File: "swim/suspicion.go",
		Old: "hasTags(u) && !maps.Equal(u.Tags, own.Tags):", New: "false && !maps.Equal(u.Tags, own.Tags):"},
	{Name: "refutation-too-low", What: "a refutation raises the incarnation by one, even if the claim's is higher",
		FirstAttempt: ByJudge, Liveness: true,
		Source: "memberlist commit c5286f87, " +
			"https://github.com/hashicorp/memberlist/commit/c5286f870798fa627721836f7dbb60456cbc87c2",
		Preset: Pools, File: "swim/suspicion.go", Old: "	n.raise(u.Incarnation)\n", New: "	n.raise(0)\n"},
	{Name: "nack-too-late", What: "a helper waits as long as the origin does, so its nack comes too late",
		FirstAttempt: ByJudge, Liveness: true,
		Source: "swift-cluster-membership issue 6, https://github.com/apple/swift-cluster-membership/issues/6",
		Preset: Pools, File: "swim/relay.go", Old: "nackAt: s.now + patience, expires: s.now + s.cfg.ProbeTimeout,",
		New: `nackAt: s.now + max(patience, s.cfg.ProbeInterval-s.cfg.ProbeTimeout),
			expires: s.now + max(s.cfg.ProbeTimeout, s.cfg.ProbeInterval-s.cfg.ProbeTimeout),`},
	{Name: "failure-not-told", What: "a member that declares another one failed does not gossip that", Liveness: true,
		FirstAttempt: ByJudge,
		Source:       "Atomix pull request 962, https://github.com/atomix/atomix/pull/962",
		Preset:       Pools, File: "swim/suspicion.go",
		Old: "	n.accept(m, &c, true)\n", New: "	n.accept(m, &c, false)\n"},
}
