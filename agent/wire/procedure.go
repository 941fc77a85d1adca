package wire

import (
	"reflect"
	"time"

	"concord/catalog"
	"concord/catalog/userevent"
	"concord/internal/field"
	"concord/internal/msgpack"
	"concord/raft/autopilot"
)

// Procedure has the arguments of a service of the servers that is neither command nor query. agent/node/procedure.go says
// which servers carry it out, and how. It is a write, unless EffectOf says otherwise.
type Procedure interface {
	// place makes the columns that the procedure uses point at its arguments.
	place(*columns)
}

// procedures are the known ones, by number. Messages have these numbers, so each is used only once.
var procedures = [...]Procedure{
	1:  &RaftConfiguration{},
	2:  &RemovePeer{},
	3:  &TransferLeader{},
	4:  &AutopilotHealth{},
	5:  &BootstrapPromise{},
	6:  &BootstrapRelease{},
	7:  &Datacenters{},
	8:  &CoordinateUpdate{},
	9:  &CoordinateDatacenters{},
	10: &Keyring{},
	11: &FireEvent{},
	12: &RaftConfigurationHere{},
	13: &RenewSession{},
	14: &Peers{},
	15: &Login{},
	16: &LoginURL{},
	17: &TryAuthMethod{},
	18: &ReplicationStatus{},
	19: &Introduce{},
	20: &WhoAreYou{},
	21: &SignLeaf{},
	22: &SignAuthority{},
	23: &ConfigureAuthority{},
	24: &MakePeeringToken{},
	25: &EstablishPeering{},
	26: &PeerLinks{},
	// 27 is retired.
	28: &ListAllKeys{},
	29: &ChangeAllKeys{},
	30: &Clients{},
	31: &UpgradeStatus{},
	32: &UpgradeStatusHere{},
	33: &FinishUpgrade{},
	34: &AskStanding{},
	35: &Copies{},
}

// Procedures returns each procedure, without arguments.
func Procedures() (all []Procedure) {
	for number := 1; number < len(procedures); number++ {
		if procedures[number] != nil {
			all = append(all, newProcedure(number))
		}
	}
	return all
}

func newProcedure(number int) Procedure {
	return reflect.New(reflect.TypeOf(procedures[number]).Elem()).Interface().(Procedure)
}

type (
	// RaftConfiguration asks for the servers (/v1/operator/raft/configuration).
	RaftConfiguration struct{ none }
	// RaftConfigurationHere asks a server for the servers that it knows. That works without a leader.
	RaftConfigurationHere struct{ none }
	// Peers asks a server for the addresses of the servers, and which one leads (/v1/status).
	Peers struct{ none }
	// RemovePeer removes the server with ID or Address from the Raft configuration.
	RemovePeer struct{ ID, Address string }
	// TransferLeader hands leadership to the server with ID, or to the best candidate if ID is empty.
	TransferLeader struct{ ID string }
	// AutopilotHealth asks for the health of the servers.
	AutopilotHealth struct{ none }

	// BootstrapPromise asks a server for the promise to form its first cluster with the servers of Set alone.
	BootstrapPromise struct{ Bootstrap }
	// BootstrapRelease takes the request for a promise back.
	BootstrapRelease struct{ Bootstrap }

	// Datacenters asks for the known datacenters, nearest first.
	Datacenters struct{ none }
	// CoordinateUpdate brings the coordinate of a node (/v1/coordinate/update). It becomes part of a later batch; the
	// answer does not wait for that.
	CoordinateUpdate struct {
		Coordinate *catalog.Coordinate
		Synced     Synced // takes the place of the coordinate
	}
	// CoordinateDatacenters asks for the coordinates of the servers of all datacenters.
	CoordinateDatacenters struct{ none }
	// Keyring carries out a key operation in the LAN pool. Sealed is a KeyringRequest, encoded and sealed.
	Keyring struct{ Sealed []byte }
	// ListAllKeys asks a server for the keys of all pools, for a client agent. Sealed is as in Keyring, but with the key
	// of the LAN pool.
	ListAllKeys struct{ Sealed []byte }
	// ChangeAllKeys is the same for the operations that change keys, which need another permission.
	ChangeAllKeys struct{ Sealed []byte }
	// FireEvent fires a user event (/v1/event/fire).
	FireEvent struct{ Event *userevent.Event }

	// RenewSession gives a session its full TTL again (/v1/session/renew). The answer is that of a
	// catalog.SessionsQuery.
	RenewSession struct{ ID string }

	// Login creates a token for a client that proves who it is (/v1/acl/login).
	Login struct{ Proof *Proof }
	// LoginURL asks for the address where a person logs in (/v1/acl/oidc/auth-url).
	LoginURL struct{ Proof *Proof }
	// TryAuthMethod asks whether the servers reach what the settings of an auth method name.
	TryAuthMethod struct{ Method *catalog.AuthMethod }

	// ReplicationStatus asks how the replication of ACLs and config entries is getting on (/v1/acl/replication).
	ReplicationStatus struct{ none }

	// Introduce asks whether the servers believe a new client agent, whose Bearer says that it may have the name Node.
	// With ACLs, it also creates the agent's token, if the proof has a SecretID for it.
	Introduce struct {
		Node  string
		Proof *Proof
	}
	// WhoAreYou asks a server for its ID and name, and for the age of its state (Response.LastContact). Waiting names the
	// datacenters for which the sender has reads at that server, and asks for Reply.Ages.
	WhoAreYou struct {
		Waiting []string
		AskBack string // the ID of the sender, if that is a server with news in its Condition
		// Writes are those that the sender has sent to this server, and asks for Reply.Writes.
		Writes []WriteID
	}
	// SignLeaf asks for the certificate of a service (/v1/agent/connect/ca/leaf).
	SignLeaf struct{ Signing *Signing }
	// SignAuthority asks for the certificate of the authority of another datacenter.
	SignAuthority struct{ Signing *Signing }
	// ConfigureAuthority sets who signs certificates, and how (/v1/connect/ca/configuration).
	ConfigureAuthority struct{ Config *catalog.AuthorityConfig }

	// MakePeeringToken makes a token with which another cluster can connect (/v1/peering/token).
	MakePeeringToken struct{ Peer *PeerRequest }
	// EstablishPeering connects to the cluster that made a token (/v1/peering/establish).
	EstablishPeering struct{ Peer *PeerRequest }
	// PeerLinks asks the leader how the connections to other clusters are.
	PeerLinks struct{ none }

	// UnknownProcedure is one of a later release. It is forwarded unchanged.
	UnknownProcedure struct {
		none
		encoded []byte
	}
)

// Bootstrap is an attempt to form a cluster.
type Bootstrap struct {
	// ID is the server that asks, which is the first of Set. In a BootstrapPromise it may be another one of Set: then
	// the receiver forwards the request to that server.
	ID  string
	Set []string // IDs of servers
	// Attempt tells two attempts with the same Set apart: a release only counts for its own attempt.
	Attempt uint64
}

// Signing is a request for a certificate.
type Signing struct {
	// Request is a certificate request in PEM. Only its key counts.
	Request string
	// Subject is the name of the service, or of the datacenter whose authority it is.
	Subject string
}

func (s *Signing) Fields(c *field.Coder) {
	c.String(&s.Request)
	c.String(&s.Subject)
}

// PeerRequest asks for a peering.
type PeerRequest struct {
	Name string // of the other cluster in this one
	Meta map[string]string
	// Addresses are where the other cluster reaches this one; none: where the servers are.
	Addresses []string
	Token     string // secret, of the other cluster
}

func (p *PeerRequest) Fields(c *field.Coder) {
	c.String(&p.Name)
	c.StringMap(&p.Meta)
	c.Strings(&p.Addresses)
	c.String(&p.Token)
}

// PeerLink is the connection to another cluster, as the leader sees it.
type PeerLink struct {
	Name      string
	Connected bool
	// Exported and Imported are the services that this cluster and the other one show.
	Exported, Imported []string
	// Heartbeat, Sent and Received are when that was last, in nanoseconds since 1970; 0: never.
	Heartbeat, Sent, Received int64
	Error                     string // why there is no connection
}

func (l *PeerLink) Fields(c *field.Coder) {
	c.String(&l.Name)
	c.Bool(&l.Connected)
	c.Strings(&l.Exported)
	c.Strings(&l.Imported)
	c.Int64(&l.Heartbeat)
	c.Int64(&l.Sent)
	c.Int64(&l.Received)
	c.String(&l.Error)
}

// Reply is the answer to a Procedure, each of which fills in its own fields.
type Reply struct {
	// Servers and Index answer RaftConfiguration, RaftConfigurationHere and RemovePeer. Servers alone answers WhoAreYou.
	Servers []RaftServer
	Index   uint64
	// Cluster answers WhoAreYou, too: the ID of the server's cluster.
	Cluster string
	// Health answers AutopilotHealth.
	Health *autopilot.Health
	// Datacenters answers Datacenters.
	Datacenters []string
	// Maps answers CoordinateDatacenters.
	Maps []catalog.DatacenterMap
	// Keyring answers Keyring: a KeyringAnswer, encoded and sealed. It also answers ListAllKeys and ChangeAllKeys:
	// the responses of all pools as JSON, sealed.
	Keyring []byte
	// URL answers LoginURL.
	URL string
	// Replication answers ReplicationStatus; nil: nothing is copied.
	Replication *Replication
	// ConfigReplication does so for config entries.
	ConfigReplication *Replication
	// Certificate answers SignLeaf and SignAuthority: PEM, with the certificates that lead to a root.
	Certificate string
	// Token answers MakePeeringToken. It is secret.
	Token string
	// Links answers PeerLinks.
	Links []PeerLink
	// Loads answers Clients.
	Loads []ServerLoad
	// Level answers WhoAreYou, too: the format level of the server's release.
	Level uint8
	// Left answers WhoAreYou, too: the server has left the gossip pool, and waits for its removal.
	Left bool
	// Exposed answers WhoAreYou, too: the server's ACLs deny, but it lets any host join as a server.
	Exposed bool
	// Ages answers WhoAreYou.Waiting: for how long the blocking stale reads for each datacenter may have missed commits.
	Ages []time.Duration
	// Conn comes with Ages. It is the server's number for the connection that the probe took.
	Conn uint64
	// Writes answers WhoAreYou.Writes: those among them that are still under way.
	Writes []WriteID
	// Condition answers WhoAreYou without Waiting.
	Condition *Condition
	// Verifications come with the Raft configuration.
	Verifications []Verification
	// Unconfirmed comes with the leader's Raft configuration; nil: it has confirmed all members that it has asked.
	Unconfirmed *Unconfirmed
	// CATrouble comes with it too; nil: the leader has found none.
	CATrouble *CATrouble
	// Stall comes with the leader's Raft configuration; nil: no follower's disk keeps it from committing.
	Stall *Stall
	// Upgrade answers UpgradeStatus, UpgradeStatusHere and FinishUpgrade.
	Upgrade *Upgrade
	// Standing answers AskStanding, and Copies the procedure of that name.
	Standing *Standing
	Copies   []ServerCopies
	// Version tells replies apart, for Request.Seen; 0: nobody can wait for another one.
	Version uint64
}

// Condition is what Raft's heartbeats do not show of a server.
type Condition struct {
	// DiskWait is how long a write to its Raft log takes, and ApplyWait how long a committed entry has waited for its
	// state machine.
	DiskWait, ApplyWait time.Duration
	// Unreachable has the IDs of the servers that do not respond to it.
	Unreachable []string
	// Damaged tells that its state is damaged or missing, so that it can send no snapshot.
	Damaged bool
	// Verification is nil if the server does not verify its files.
	Verification *Verification
	// Primary is nil unless it is a server of a secondary datacenter.
	Primary *Primary
	// Space is nil if it has no disk, or cannot measure it.
	Space *Space
	// PendingConfig is the index of the membership change that a damaged leader has yet to commit; 0: there is none.
	PendingConfig uint64
	// LacksRoom tells that a snapshot has just found no room on its disk, so that it ignores snapshots for now.
	LacksRoom bool
	// Needs has the IDs of the followers with measured disks without which this leader can commit nothing.
	Needs []string
	// RolledBack is that of its raft.Status.
	RolledBack bool
}

// Replication tells how a datacenter copies the ACLs or the config entries of the primary one.
type Replication struct {
	Source  string // the primary datacenter
	Tokens  bool   // tokens, too
	Running bool
	Index   uint64 // of the primary datacenter, copied last
	// Succeeded and Failed are when it did so last, in nanoseconds since 1970; 0: never.
	Succeeded, Failed int64
	Error             string // of the last failure
	// Lost is the former cluster of the primary datacenter whose records are kept; empty: there is none.
	Lost string
	// Denied tells that there is no replication token, or that the primary datacenter rejects it.
	Denied bool
}

// RaftServer is a server in the answer to RaftConfiguration.
type RaftServer struct {
	ID              string
	Node            string
	Address         string
	Leader          bool
	ProtocolVersion string
	Voter           bool
	LastIndex       uint64 // the last index that the leader knows it to have
}

// columns are the arguments of all procedures, as messages have them. Those that a procedure does not use are empty.
type columns struct {
	number      uint8 // of the procedure
	id, address *string
	set         *[]string
	attempt     *uint64
	coordinate  **catalog.Coordinate
	keyring     *[]byte
	event       **userevent.Event
	proof       **Proof
	method      **catalog.AuthMethod
	signing     **Signing
	authority   **catalog.AuthorityConfig
	peer        **PeerRequest
	age         *time.Duration
	writes      *[]WriteID
	action      *uint64
}

func columnsOf(p Procedure) *columns {
	c := &columns{id: new(string), address: new(string), set: new([]string), attempt: new(uint64), coordinate: new(*catalog.Coordinate),
		keyring: new([]byte), event: new(*userevent.Event), proof: new(*Proof), method: new(*catalog.AuthMethod),
		signing: new(*Signing), authority: new(*catalog.AuthorityConfig), peer: new(*PeerRequest), age: new(time.Duration),
		writes: new([]WriteID), action: new(uint64)}
	p.place(c)
	return c
}

type none struct{}

func (none) place(*columns)                    {}
func (p *RemovePeer) place(c *columns)         { c.id, c.address = &p.ID, &p.Address }
func (p *TransferLeader) place(c *columns)     { c.id = &p.ID }
func (p *RenewSession) place(c *columns)       { c.id = &p.ID }
func (p *Bootstrap) place(c *columns)          { c.id, c.set, c.attempt = &p.ID, &p.Set, &p.Attempt }
func (p *Keyring) place(c *columns)            { c.keyring = &p.Sealed }
func (p *ListAllKeys) place(c *columns)        { c.keyring = &p.Sealed }
func (p *ChangeAllKeys) place(c *columns)      { c.keyring = &p.Sealed }
func (p *FireEvent) place(c *columns)          { c.event = &p.Event }
func (p *Login) place(c *columns)              { c.proof = &p.Proof }
func (p *LoginURL) place(c *columns)           { c.proof = &p.Proof }
func (p *TryAuthMethod) place(c *columns)      { c.method = &p.Method }
func (p *WhoAreYou) place(c *columns)          { c.set, c.id, c.writes = &p.Waiting, &p.AskBack, &p.Writes }
func (p *SignLeaf) place(c *columns)           { c.signing = &p.Signing }
func (p *SignAuthority) place(c *columns)      { c.signing = &p.Signing }
func (p *ConfigureAuthority) place(c *columns) { c.authority = &p.Config }
func (p *MakePeeringToken) place(c *columns)   { c.peer = &p.Peer }
func (p *EstablishPeering) place(c *columns)   { c.peer = &p.Peer }
func (p *Introduce) place(c *columns)          { c.id, c.proof = &p.Node, &p.Proof }
func (c *columns) Fields(f *field.Coder) {
	f.Uint8(&c.number)
	f.String(c.id)
	f.String(c.address)
	f.Strings(c.set)
	f.Uint64(c.attempt)
	f.Later()
	field.Optional(f, c.coordinate)
	f.Bytes(c.keyring)
	field.Optional(f, c.event)
	f.Rare()
	field.Optional(f, c.proof)
	f.Rare()
	field.Optional(f, c.method)
	f.Rare()
	field.Optional(f, c.signing)
	f.Rare()
	field.Optional(f, c.authority)
	f.Rare()
	field.Optional(f, c.peer)
	f.Rare()
	f.Int64((*int64)(c.age))
	f.Rare()
	field.List(f, c.writes, codeWriteID)
	f.Rare()
	f.Uint64(c.action)
}

func appendProcedure(dst []byte, p Procedure) []byte {
	if p == nil {
		return append(dst, msgpack.CodeNil)
	}
	if u, ok := p.(*UnknownProcedure); ok {
		return append(dst, u.encoded...)
	}
	c := columnsOf(p)
	c.number = numberOf(p)
	return appendRecord(dst, c)
}

// numberOf is the number of a procedure. For an UnknownProcedure it is the first one that this release does not have.
func numberOf(p Procedure) uint8 {
	number := 1
	for number < len(procedures) && reflect.TypeOf(p) != reflect.TypeOf(procedures[number]) {
		number++
	}
	return uint8(number)
}

func readProcedure(r *reader) Procedure {
	start, head := r.P, *r
	head.Fields(5)
	number := int(head.Small())
	if number >= len(procedures) || procedures[number] == nil {
		r.Skip(1)
		return &UnknownProcedure{encoded: start[:len(start)-len(r.P)]}
	}
	p := newProcedure(number)
	readFields(r, columnsOf(p))
	return p
}
