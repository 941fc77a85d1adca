package node

// Exposure has the settings of a server that decide whether its ACLs protect anything. A host that joins as a server
// gets a copy of all data, and needs no token for that.
type Exposure struct {
	Denies    bool // ACLs are on, and deny by default
	Loopback  bool // only this machine reaches the server port
	GossipKey bool // there is one, and every agent must prove it
	Waived    bool // allow_unauthenticated_servers

	// These are the settings of TLS between agents. With Enrolls, any host gets the certificate of a client agent.
	VerifyIncoming, VerifyOutgoing, VerifyServerHostname, Enrolls bool
}

// Exposed tells whether any host could get around the ACLs as a server, although no operator has accepted that.
func (e Exposure) Exposed() bool {
	// The leader also dials the servers that gossip names, so both directions need a certificate.
	certified := e.VerifyIncoming && (e.VerifyServerHostname || e.VerifyOutgoing && !e.Enrolls)
	return e.Denies && !e.Loopback && !e.GossipKey && !certified && !e.Waived
}

// ExposedCause and ExposedRemedy are what all refusals and findings say of an exposed server.
const (
	ExposedCause  = "ACLs deny by default, but any host that reaches the server port can join as a server and read all data"
	ExposedRemedy = "require a gossip key (encrypt) or mTLS (verify_incoming and verify_server_hostname), or set " +
		"allow_unauthenticated_servers = true if a firewall protects that port"
)

// RefusesToFound tells whether this server takes no part in the founding of a cluster. It may still join a cluster.
func (c *Config) RefusesToFound() bool { return c.Exposed && !c.HasInitialState }

// FoundingRefusal is the Blocker of such a server.
func FoundingRefusal() Blocker {
	return Blocker{FoundingRefused, "this server bootstraps no new cluster, because " + ExposedCause, ExposedRemedy, nil}
}
