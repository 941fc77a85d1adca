package local

import (
	"slices"
	"time"

	"concord/catalog"
)

// Output is a Local's list of tasks for the driver. Its parts are independent, except that Stop comes before Start.
type Output struct {
	// Requests go to the servers. Call Replied once for each, with an error if no answer came in time.
	Requests []Op
	// Persist has the changes to make on disk, in this order.
	Persist []PersistOp
	// Stop ends the runners of these checks. Start begins runners of these HTTP and TCP checks; their results go to
	// UpdateCheck.
	Stop  []string
	Start []CheckDefinition
	// ServicesChanged tells that the answer of Services may have changed.
	ServicesChanged bool
	// StrandedChanged tells the same of Stranded.
	StrandedChanged bool
	// Address, if not nil, has to be saved for Config.SavedAddress.
	Address *SavedAddress
	// Logs are lines for the log.
	Logs []Log
}

// Op is a request to the servers: either a Command or Queries.
type Op struct {
	ID uint64
	// Token is whose permissions the request has: the catalog.Fingerprint of a secret.
	Token string
	// Command has to be committed.
	Command catalog.Command
	// For is the client (Note) whose change the command carries. It is empty if there is none, or more than one cause.
	For string
	// Unattributed tells that Token is not that of the client (Caller) who made the change, so the history must not
	// name it.
	Unattributed bool
	// Definitions are those of the checks of a service that the command removes, for the history.
	Definitions string
	// Queries have to be answered with default consistency. No answer may be older than the reply to any earlier Op.
	Queries []catalog.Query
	// Synced, in the place of a command or queries, tells the leader that the catalog has all changes of this agent.
	Synced bool
	// After, if not 0, makes the one query a watch. Any server may answer it, as soon as its answer is newer than this
	// index, or after Wait.
	After uint64
	Wait  time.Duration
}

// Reply ends an Op.
type Reply struct {
	// Result is the outcome of a Command.
	Result catalog.Result
	// Answers are in the order of the Queries.
	Answers []catalog.Answer
	// Err is set if the outcome is not known; the command may still have taken effect.
	Err error
	// Denied tells that Err is the servers' denial of the token of Queries.
	Denied bool
}

// PersistKind is what a PersistOp is about.
type PersistKind uint8

const (
	// PersistService is the definition of a service with its checks.
	PersistService PersistKind = iota + 1
	// PersistCheck is the definition of a check that was registered on its own.
	PersistCheck
	// PersistCheckState is the state of a TTL check.
	PersistCheckState
	// PersistPorts is the one record of the AssignedPorts.
	PersistPorts
)

// PersistOp writes one record under its ID, or removes it if it has no content.
type PersistOp struct {
	Kind    PersistKind
	ID      string
	Service *ServiceDefinition
	Check   *CheckDefinition
	State   *CheckState
	Ports   *AssignedPorts
	Standby Standby
}

// Removes tells whether the op has no content.
func (op *PersistOp) Removes() bool {
	return op.Service == nil && op.Check == nil && op.State == nil && op.Ports == nil
}

// Standby are the definitions whose IDs differ from another only in case, the oldest first.
type Standby struct {
	Services []ServiceDefinition `json:",omitempty"`
	Checks   []CheckDefinition   `json:",omitempty"`
}

// Has tells whether a definition has exactly this ID.
func (s *Standby) Has(id string) bool {
	return slices.ContainsFunc(s.Services, func(d ServiceDefinition) bool { return d.ID == id }) ||
		slices.ContainsFunc(s.Checks, func(d CheckDefinition) bool { return d.ID == id })
}

// Add appends other definitions.
func (s *Standby) Add(other Standby) {
	s.Services, s.Checks = append(s.Services, other.Services...), append(s.Checks, other.Checks...)
}

// Record names what a PersistOp is about.
type Record struct {
	Kind PersistKind
	ID   string
}

// Record names what the op is about.
func (op *PersistOp) Record() Record { return Record{op.Kind, op.ID} }

// CheckState is the part of a TTL check that survives a restart of the agent.
type CheckState struct {
	Status string
	Output string
	// Remaining is how much longer it is valid. The driver turns it into a wall-clock time and back.
	Remaining time.Duration
}

// Persisted is what the disk had at the start.
type Persisted struct {
	Services []ServiceDefinition
	Checks   []CheckDefinition
	Standby  Standby
	States   map[string]CheckState // by check ID
	// StatesLost tells that there were more states, which could not be read.
	StatesLost bool
	// Unreadable are the IDs of the services of Checks whose own records could not be read.
	Unreadable []string
	Ports      AssignedPorts
}

// Service is a local service as it is now.
type Service struct {
	Service    catalog.NodeService
	Definition ServiceDefinition // as registered, without its checks
	FromConfig bool
	InSync     bool // the catalog is known to have it like this
	Standby    bool // it is not in the catalog, which takes its ID for that of another
}

// Check is a local check as it is now.
type Check struct {
	Check      catalog.HealthCheck
	Definition CheckDefinition
	FromConfig bool
	InSync     bool // the catalog is known to have it like this, or will get new output in time
	Standby    bool // as for a service; it does not run either
}

// Level is the severity of a Log.
type Level uint8

const (
	LevelDebug Level = iota + 1
	LevelInfo
	LevelWarn
	LevelError
)

// Log is a line for the operator, to be written under the name "agent".
type Log struct {
	Level   Level
	Message string
	Args    []any // names and values, as texts
}
