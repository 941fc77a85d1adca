package sim

import (
	"errors"
	"fmt"
	"maps"
	"time"
)

// Kind is the sort of a failure. cmd/sim has an exit code for each.
type Kind int

const (
	// Correctness: a safety property does not hold.
	Correctness Kind = iota + 1
	// Crash: a node stopped at a broken invariant of its own, or cannot start again.
	Crash
	// Liveness: the healed cluster did not come to rest.
	Liveness
)

// promise is a property that a run checks, with its name.
type promise struct {
	kind Kind
	text string
}

// promises has the names with which the engine's checks and the shared workloads fail a run. Package invariants
// explains most of them.
var promises = map[string]promise{
	"agent": {Correctness, "An agent takes every valid registration of a service of its own."},
	"autopilot": {Correctness, "Autopilot removes a server only if cleanup is on, and a voter only if fewer than half " +
		"are dead and min_quorum remain, by default three."},
	"check-and-set": {Correctness, "A conditional write succeeds only if its record has the expected index, " +
		"and is then not refused as stale."},
	"true age": {Correctness, "A stale read, answered or waiting, lacks no commit that is older than its reported age."},
	"query results": {Correctness, "A changed result of any query has a greater index, wakes its watchers, " +
		"and replaces the cached one. A command that fails changes none."},
	"restore": {Correctness, "A restore brings back the records that were saved, with their indexes, and no others."},
	"node metadata": {Correctness, "A leader that updates the health of a known node leaves its metadata and addresses " +
		"as they are."},
	"fencing": {Correctness, "A server that a recovery replaced stops for good when it meets the successor, unless " +
		"it has a leader. It keeps its data, and deposes nobody. No other server stops. " +
		"Two clusters of one origin report each other."},
	"commit during a lease": {Correctness, "No leader commits while an earlier one holds a lease, " +
		"unless a clock is faulty."},
	"commit quorum": {Correctness, `What a leader takes for committed is on the disks of a quorum of its voters. Of earlier terms' entries it
counts none by itself (Raft, section 5.4.2).`},
	"configuration entries": {Correctness, "Configuration entries never contradict each other, whatever is written in whichever order."},
	"copies":                {Correctness, "A client or agent that asks for the changes of a list alone has what the list has."},
	"coordinates":           {Correctness, "A network coordinate is always valid, belongs to a known node, and moves no farther at once than a sample may move it."},
	"core":                  {Crash, "No assertion in the code of a node fails."},
	"datacenter":            {Correctness, "What is asked of one datacenter is done there and nowhere else, and each pool has the members that belong in it."},
	"specification":         {Correctness, "Each step of Raft and SWIM is one that the specification allows."},
	"departure": {Correctness,
		"The servers never take an agent for failed that left, also if most others had just died."},
	"durability":      {Correctness, "An acknowledged write is on the disks of a quorum."},
	"election safety": {Correctness, "At most one leader is elected in a term (Raft, section 5.2)."},
	"events":          {Correctness, "A user event reaches each agent at most once, only if it was fired, and none that began after it."},
	"exactly once":    {Correctness, "No write is applied twice, and a repetition gets the first result."},
	"history": {Correctness, "A read of keys at an earlier index shows what they were then, and a revert brings that " +
		"back. Only what the settings let go is missing. All servers have the same records, " +
		"within MaxBytes unless damage postpones their expiry."},
	"identity":            {Correctness, "No server that answers is removed, no replaced one comes back, no node that runs is deregistered, and invented members stay out of the catalog."},
	"keyring":             {Correctness, "A gossip key that a member said it has is on its disk. After a rotation every member has the new key alone."},
	"one authority":       {Correctness, "A cluster has one authority for certificates, the one that came first."},
	"keys with TTL":       {Correctness, "A key with a TTL is there until its time is over, and not for much longer."},
	"lease":               {Correctness, "No leader is elected while another one holds a lease, unless a clock is faulty."},
	"late writes":         {Correctness, "A write that its client gave up does not come after the next one."},
	"leader append-only":  {Correctness, "A leader never overwrites or deletes entries of its log (Raft, section 5.3)."},
	"leader completeness": {Correctness, "A committed entry is in the logs of the leaders of all later terms (Raft, section 5.4)."},
	"linearizability": {Correctness, `There is an order of the operations, each at one moment between its call and its answer, in which a single copy
of the data would have given the same answers. Without one, a client read old data, or an acknowledged write was lost, undone or done twice.`},
	"liveness": {Liveness, "Once the faults have ended, the cluster comes to rest in a bounded time."},
	"locks": {Correctness, "A lock has one holder at a time, and only one whose session exists. Each holder's " +
		"LockIndex is greater than the last. A session lasts for twice its TTL after its last renewal."},
	"log matching": {Correctness, "Two logs with an entry of the same index and term are the same up to it (Raft, " +
		"section 5.3)."},
	"logins": {Correctness,
		"Once a logout or the deletion of an auth method is acknowledged, its tokens are of no use."},
	"membership":           {Correctness, "A member's belief of another changes only by a claim that outranks the earlier one (SWIM, section 4.2)."},
	"membership change":    {Correctness, "Two configurations that follow each other differ by one voter, so that their majorities overlap (Raft thesis, section 4.1)."},
	"name":                 {Correctness, "Of two live nodes with one name the one that was there first keeps it, as long as it answers."},
	"no false alarm":       {Correctness, "No server takes itself for rolled back, unless its disk went back or a second machine has had its ID."},
	"peerings":             {Correctness, "Once the end of a peering is acknowledged, nothing of the other cluster is seen."},
	"permissions":          {Correctness, "A client reads and writes a key exactly while its token allows it."},
	"prepared queries":     {Correctness, "A prepared query is what was written last, and finds the healthy instances, near or in the next datacenter."},
	"progress":             {Liveness, "A connected majority has a leader, and serves each agent that has a path to it, whatever else is broken."},
	"reachable is healthy": {Liveness, "The serfHealth of an agent passes if it reaches the leader, also through another server."},
	"replication cost":     {Liveness, "A follower is sent each entry about once, however thin its link."},
	"stable leader":        {Liveness, "A connected majority keeps its leader, also on bad links and under load."},
	"query index":          {Correctness, "The index of the answers to a query never goes back in real time."},
	"recovery":             {Crash, "A server starts again from what is on its disks."},
	"replay":               {Correctness, "A server that starts again answers nothing from a state older than the one that it had before. If it finds no leader, it may lack its last seconds."},
	"replicas":             {Correctness, "A secondary datacenter ends with the records of the primary, also after restores, and keeps those that an emptied primary has lost."},
	"same outcome":         {Correctness, "An entry has the same result on every server that applies it."},
	"same state":           {Correctness, "Servers that have applied the same entries have the same state."},
	"schedule":             {Correctness, "The schedule of faults names only kinds that exist."},
	"state machine safety": {Correctness, "No two servers apply different entries at the same index (Raft, section 5.4.3)."},
	"storage":              {Crash, "No store fails unless its disk does."},
	"stranger":             {Correctness, "Nothing that a sender without the key says is believed by a member of an encrypted pool."},
	"told":                 {Correctness, "What a server tells others of itself, its votes and entries, is on its disk (Raft, figure 2)."},
	"live is healthy":      {Liveness, "A running agent is soon healthy in the catalog, whoever had its name, address or ID."},
	"votes":                {Correctness, "A server votes for one candidate in a term, and its term never falls (Raft, figure 2)."},
	"watch":                {Correctness, "A blocking query is answered when there is news, misses none, and its index never goes back."},
	"wire":                 {Correctness, "What a node sends can be decoded."},
	"witness":              {Correctness, "A server that is shown its rollback neither votes nor acknowledges, and a witness stays one if it is killed."},
	"workload":             {Correctness, "A valid operation of a client is not refused."},
}

// allPromises has every name that a run can fail with.
func allPromises() map[string]promise {
	all := maps.Clone(promises)
	for _, s := range suites {
		maps.Copy(all, s.promises)
	}
	return all
}

// Failure is a property that did not hold.
type Failure struct {
	Options   Options
	Invariant string
	At        time.Duration // virtual
	Message   string
	cause     error
}

// fail ends the run, unless the variant waives the promise. name is one of allPromises.
func (w *simulation) fail(name, format string, args ...any) {
	if w.failure == nil && !w.waives(name) {
		err := fmt.Errorf(format, args...)
		w.failure = &Failure{Options: w.run, Invariant: name, At: w.Now(), Message: err.Error(), cause: errors.Unwrap(err)}
		w.Logf("FAIL %v", w.failure)
		w.Stop()
	}
}

// Error tells what did not hold, when, and how to see it again.
func (f *Failure) Error() string {
	return fmt.Sprintf("%s violated at %v of seed %d: %s\nreplay: %s", f.Invariant, f.At, f.Options.Seed, f.Message+f.waiverHint(),
		f.Options.Replay())
}

// Unwrap returns the checker's error, if it has one.
func (f *Failure) Unwrap() error { return f.cause }

// Kind tells what sort of failure it is.
func (f *Failure) Kind() Kind { return allPromises()[f.Invariant].kind }

// Promise says in a sentence what did not hold.
func (f *Failure) Promise() string { return allPromises()[f.Invariant].text }
