package wire

// Effect says what a request changes, and so whether it may be sent again while an attempt may have arrived.
type Effect uint8

const (
	// SentOnce is a write that is never sent again. If its response is lost, its outcome is unknown.
	SentOnce Effect = iota
	// Recognized is a write that ends in an entry of the log. It gets an ID, by which the leader knows a second attempt.
	Recognized
	// Repeatable is a write that does no harm if it takes effect twice, or late. It fails over as a read does.
	Repeatable
	// ReadOnly changes nothing.
	ReadOnly
)

// EffectOf declares the effect of each procedure. One that is not named here, such as one of a later release, is a
// write that is sent once.
func EffectOf(p Procedure) Effect {
	switch p.(type) {
	case *RaftConfiguration, *RaftConfigurationHere, *Peers, *AutopilotHealth, *UpgradeStatus, *UpgradeStatusHere,
		*Datacenters, *CoordinateDatacenters, *ListAllKeys, *Clients, *TryAuthMethod, *ReplicationStatus, *WhoAreYou,
		*PeerLinks, *AskStanding:
		return ReadOnly
	case *SignLeaf, *SignAuthority: // The servers keep no record of a certificate.
		return ReadOnly
	case *RenewSession: // A TTL is only a lower bound, and no renewal brings back a session that has ended.
		return Repeatable
	case *CoordinateUpdate: // A coordinate is an estimate, which the next update replaces.
		return Repeatable
	case *LoginURL: // A login whose address reaches nobody expires unused.
		return Repeatable
	case *BootstrapPromise, *BootstrapRelease: // They name their attempt, and count for no other.
		return Repeatable
	case *Copies: // No copy is made again under its index.
		return Repeatable
	case *Login, *Introduce:
		return Recognized
	}
	return SentOnce
}

func (r *Request) effect() Effect {
	copies, _ := r.Procedure.(*Copies)
	switch keys, changesKeys := r.Procedure.(*ChangeAllKeys); {
	case r.Command != nil:
		return Recognized
	case r.Procedure == nil, copies != nil && copies.Action != DeleteCopy:
		return ReadOnly
	case changesKeys && len(keys.Sealed) == 0: // Without an operation, it only asks whether the token would do.
		return ReadOnly
	}
	return EffectOf(r.Procedure)
}

// Writes tells that the request may change something. So its failure must say whether it did.
func (r *Request) Writes() bool { return r.effect() != ReadOnly || r.Write.HasID() }

// Once tells that the request must not take effect twice. So it is not sent again while it may be under way, unless it
// has an ID.
func (r *Request) Once() bool {
	e := r.effect()
	return e == SentOnce || e == Recognized || r.Write.HasID()
}

// Logged tells that the request ends in an entry of the log, so it can have an ID.
func (r *Request) Logged() bool { return r.effect() == Recognized }
