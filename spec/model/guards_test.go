package model

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/spec"
	"concord/spec/raftspec"
)

// harms says, for each guard, which property fails without it, and in which run.
var harms = []struct{ run, property, guards string }{
	{"cluster ENTRIES=2", "Election Safety", "one_vote_per_term election_quorum"},
	{"cluster ENTRIES=2", "Leader Completeness", "current_term log_up_to_date commit_quorum"},
	{"cluster ENTRIES=3", "Leader Completeness", "keeps_log"},
	{"cluster ENTRIES=3 TERMS=3 COMMANDS", "Leader Completeness", "commit_own_term acknowledges_match"},
	{"cluster ENTRIES=3 COMMANDS", "Log Matching", "consistency_check"},
	{"cluster ENTRIES=2", "State Machine Safety", "commit_from_leader"},
	{"cluster ENTRIES=3", "Fresh Reads", "own_term_committed__reads read_quorum"},
	{"cluster REMOVALS", "Leader Completeness", "vote_from_voter one_change_at_a_time single_server_change"},
	{"cluster SERVERS=4 FOUNDERS=4 ENTRIES=3 REMOVALS", "Leader Completeness", "own_term_committed__changes"},
	{"cluster FOUNDERS=1 REMOVALS", "Progress", "promotes_with_log"},
	{"cluster SERVERS=4 ENTRIES=3 LOST_DISKS=1", "Progress", "voters_campaign__when_asked"},
	{"cluster ENTRIES=3 LOST_DISKS=1", "Fresh Reads", "disk_not_lost__heartbeats"},
	{"cluster TERMS=1 LOST_DISKS=1 COMMANDS", "Leader Completeness", "admitted_as_newcomer"},
	{"cluster TERMS=1 LOST_DISKS=1 COMMANDS", "Election Safety", "disk_not_lost__votes"},
	{"cluster TERMS=1 ENTRIES=5 LOST_DISKS=2 COMMANDS", "Progress", "names_voter"},
	{"cluster FOUNDERS=1 ENTRIES=5 LOST_DISKS=1", "Leader Completeness", "admitted_first caught_up"},
	{"cluster TERMS=1 LOST_DISKS=1 REMOVALS", "Leader Completeness", "candidate_caught_up"},
	{"cluster ENTRIES=2 SLOW_DISKS", "Election Safety", "vote_on_disk own_vote_on_disk keeps_term_and_vote"},
	{"cluster TERMS=1 ENTRIES=2 SLOW_DISKS SLOW_VOTES", "Leader Completeness", "acknowledges_durable"},
	{"cluster ENTRIES=3 SNAPSHOTS", "State Machine Safety", "sends_own_snapshot"},
	{"cluster ENTRIES=3 SNAPSHOTS", "Leader Completeness", "snapshot_is_news"},
	{"cluster SERVERS=2 FOUNDERS=1 REMOVALS SNAPSHOTS", "Leader Append-Only", "no_installation"},
	{"cluster TERMS=1 LOST_DISKS=1 REMOVALS SNAPSHOTS SLOW_DISKS", "Leader Completeness", "snapshot_term_on_disk"},
	{"cluster TERMS=1 ENTRIES=2 SNAPSHOTS STATELESS=1", "Leader Completeness", "snapshot_is_news__stateless"},
	{"cluster TERMS=1 ENTRIES=2 SNAPSHOTS STATELESS=2", "Progress", "voter_has_timer__stateless"},
	{"cluster TERMS=1 ENTRIES=2 LOST_DISKS=1 SNAPSHOTS STATELESS=1", "Leader Completeness", "own_state_is_needed"},
	{"cluster TERMS=1 LOST_DISKS=1 REMOVALS SNAPSHOTS SLOW_DISKS STATELESS=1", "Leader Completeness",
		"snapshot_term_on_disk__own_states"},
	{"cluster ENTRIES=2 SLOW_DISKS COMMIT_FILE", "State Machine Safety", "starts_committed"},
	{"cluster TERMS=1 ENTRIES=5 LOST_DISKS=1 COMMANDS FOUND_LOGS", "Leader Completeness", "keeps_log__found_logs"},
	{"cluster TERMS=1 ENTRIES=2 LOST_TAILS", "Leader Completeness", "keeps_log__lost_tails"},
	{"cluster TERMS=1 ENTRIES=2 ROLLBACKS=1", "Leader Completeness", "notices_rollback candidate_caught_up__rollbacks"},
	{"cluster FOUNDERS=1 TERMS=1 ROLLBACKS=1", "Leader Completeness", "caught_up__rollbacks"},
	{"cluster ENTRIES=3 COMMANDS ROLLBACKS=1", "Leader Completeness", "admitted_first__rollbacks"},
	{"cluster TERMS=1 COMMANDS ROLLBACKS=1", "Leader Completeness", "admitted_as_newcomer"},
	{"cluster TERMS=1 REMOVALS ROLLBACKS=1", "Leader Completeness", "candidate_caught_up"},
	{"cluster ENTRIES=3 ROLLBACKS=1", "Fresh Reads", "disk_not_lost__rollbacks"},
	{"cluster FOUNDERS=2 TERMS=1 ENTRIES=3 LOST_DISKS=1 COMMANDS WITNESSES", "No False Alarm", "no_false_alarm__late_commits"},
	{"cluster TERMS=1 ENTRIES=2 LOST_DISKS=1 WITNESSES", "No False Alarm", "no_false_alarm__empty_logs"},
	{"cluster TERMS=1 ENTRIES=2 LOST_TAILS WITNESSES", "No False Alarm", "no_false_alarm__admissions"},
	{"cluster ENTRIES=2 WITNESSES", "No False Alarm", "no_false_alarm__commits"},
	{"leases", "Fresh Reads", "promise_kept__campaigns promise_kept__votes promise_kept__restarts lease_from_quorum " +
		"lease_from_quorum__drift"},
	{"leases TRANSFERS=1", "Fresh Reads", "promise_kept__late_campaigns promise_kept__late_votes " +
		"promise_kept__transfers_after_restarts lease_from_quorum__transfers lease_from_quorum__aborts"},
	{"leases SUSPENSIONS", "Fresh Reads", "promise_kept__jumps lease_from_quorum__jumps"},
	{"leases RELOADS", "Fresh Reads", "promise_kept__reloads lease_from_quorum__reloads"},
}

// guardsOf returns those that a model declares.
func guardsOf(t *testing.T, model string) []string {
	text, err := os.ReadFile(model + ".pml")
	require.NoError(t, err)
	list := regexp.MustCompile(`mtype = \{([^}]+)\}`).FindSubmatch(text)
	require.NotNil(t, list)
	return strings.Fields(strings.ReplaceAll(string(list[1]), ",", " "))
}

func TestEachGuardIsARuleOfTheJudgeAndHasAHarm(t *testing.T) {
	t.Parallel()
	var rules, harmful []string
	for _, rule := range spec.Rules(raftspec.Actions) {
		rules = append(rules, strings.ReplaceAll(rule.Name, "-", "_"))
	}
	for _, harm := range harms {
		harmful = append(harmful, strings.Fields(harm.guards)...)
	}
	guards := slices.Concat(guardsOf(t, "cluster"), guardsOf(t, "leases"))
	slices.Sort(harmful)
	require.ElementsMatch(t, guards, slices.Compact(harmful))
	for _, guard := range guards {
		rule, _, _ := strings.Cut(guard, "__")
		require.Contains(t, rules, rule)
	}
}
