package situation

import "strings"

// The situations of Raft. Package raftwatch counts them, and package walk steers into them.
var (
	RivalCandidates = &Situation{Name: "rival-candidates",
		Text: "two candidates of one term ask the same server for its vote",
		Rules: strings.Fields(`one-vote-per-term election-quorum own-campaign vote-counts-once votes-were-granted
			vote-from-voter vote-on-disk keeps-term-and-vote term-as-predicted role-as-predicted was-elected
			one-leader-per-term`)}
	StaleCandidate = &Situation{Name: "stale-candidate",
		Text: "a server that lacks a committed entry asks for votes",
		Rules: strings.Fields(`log-up-to-date names-last-entry election-quorum commit-quorum matches-were-acknowledged
			log-as-predicted keeps-log snapshot-is-news follower-installs`)}
	DivergentLogs = &Situation{Name: "divergent-logs",
		Text: "a leader is elected without an entry that another server has",
		Rules: strings.Fields(`commit-own-term commit-quorum consistency-check acknowledges-match commit-from-leader
			sends-own-commit sends-own-log applies-committed starts-committed keeps-committed current-term from-leader
			is-leader leader-append-only log-as-predicted sends-own-snapshot`)}
	LostWrite = &Situation{Name: "lost-write",
		Text: "a crash takes a term, a vote or an entry that was not yet on the disk",
		Rules: strings.Fields(`acknowledges-durable durable-was-synced vote-on-disk own-vote-on-disk writes-own-state
			sync-follows-write snapshot-term-on-disk`)}
	LostDisk = &Situation{Name: "lost-disk",
		Text:  "a server has lost its log, and meets an election before it has caught up",
		Rules: strings.Fields(`disk-not-lost caught-up candidate-caught-up admitted-first admitted-as-newcomer names-voter`)}
	RivalConfigurations = &Situation{Name: "rival-configurations",
		Text:  "a server campaigns with other voters than those of the last leader",
		Rules: strings.Fields(`one-change-at-a-time single-server-change own-term-committed vote-from-voter sends-own-snapshot`)}
	LaggingRead = &Situation{Name: "lagging-read",
		Text: "a read begins at a server that has missed a commit of another term than its own",
		Rules: strings.Fields(`read-quorum read-is-confirmed read-is-fresh asked-after-read question-is-new
			own-term-committed echoes-leader is-leader commit-as-predicted`)}
	DeposedLeaseholder = &Situation{Name: "deposed-leaseholder",
		Text:  "a successor commits while a leader that has held a lease knows nothing of it",
		Rules: strings.Fields(`lease-from-quorum promise-kept transfer-was-ordered echoes-leader`)}
)

// Raft is the table of Raft.
var Raft = Table{
	Situations: []*Situation{RivalCandidates, StaleCandidate, DivergentLogs, LostWrite, LostDisk, RivalConfigurations,
		LaggingRead, DeposedLeaseholder},
	Exemptions: []Exemption{{
		Reason: "the wrong step is itself the harm, and the state machine checks each entry that it applies",
		Rules:  []string{"applies-in-order"},
	}, {
		Reason: "no client waits for such an answer, so only the judge can see it",
		Rules:  []string{"read-is-open"},
	}, {
		Reason: "the wrong step damages the server's own state, and needs a lost state, which walks have only with -damage",
		Rules:  strings.Fields(`has-state own-state-is-needed own-state-has-old-term state-fits-log`),
	}, {
		Reason: "it needs a disk that goes back, which walks have only with -damage",
		Rules:  strings.Fields(`notices-rollback drops-unsure-entries rollback-is-repaired stays-rolled-back`),
	}, {
		Reason: "the harm is a false alarm, and each server of a walk checks for that",
		Rules:  strings.Fields(`testifies-committed testifies-acknowledged`),
	}},
}
