package admission

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"concord/internal/ca"
)

// Signer proves that a command in gossip comes from a server. All members have the gossip key, but only servers have
// the key of the authority that makes servers. All members have the certificate of that authority. It implements
// gossip.Authority.
type Signer struct {
	public    atomic.Pointer[ecdsa.PublicKey]
	authority *ca.Authority // nil: this is a client agent
}

// ProofSize is at most how many bytes a proof adds to a command.
const ProofSize = 96

// signedFor is how long a signed command counts. So nobody can repeat it much later. Gossip drops earlier repetitions.
const signedFor = 5 * time.Minute

var (
	errServersSign = errors.New("with secure = true, only servers may send commands to all agents: " +
		"send the request to a server")
	errUnsigned  = errors.New("a command was not signed by a server of this cluster, which secure = true requires")
	errLate      = errors.New("a command was signed more than five minutes ago, or the clocks of the agents differ")
	errSignerKey = errors.New("the cluster's agent CA has an unsupported key type")
)

// Signer reads what a member needs to give commands, or to check them.
func (f Folder) Signer() (*Signer, error) {
	m, err := f.Member()
	if err != nil {
		return nil, err
	}
	if m == nil {
		return nil, errServersSign
	}
	s := new(Signer)
	if err = s.Trust(m); err == nil && m.Server != nil {
		s.authority, err = ca.Load(ca.Pair{Cert: []byte(m.Authority), Key: []byte(m.Server.AuthorityKey)})
	}
	if err != nil {
		return nil, f.unusableMember(err)
	}
	return s, nil
}

// Trust accepts the commands of a member's servers from now on, and no others.
func (s *Signer) Trust(m *Member) error {
	cert, err := ca.Parse([]byte(m.Authority))
	if err != nil {
		return err
	}
	public, ok := cert.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return errSignerKey
	}
	s.public.Store(public)
	return nil
}

// MaySign is an error at client agents.
func (s *Signer) MaySign() error {
	if s.authority == nil {
		return errServersSign
	}
	return nil
}

// digest is what is signed. The beginning keeps it apart from certificates, which the same key signs.
func digest(command string, when, payload []byte) []byte {
	h := sha256.New()
	h.Write([]byte("concord gossip command\x00" + command + "\x00"))
	h.Write(when)
	h.Write(payload)
	return h.Sum(nil)
}

// Sign puts the time and the signature before the payload.
func (s *Signer) Sign(command string, payload []byte) []byte {
	when := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	if s.authority == nil {
		return payload // no member believes it
	}
	proof, err := s.authority.Prove(digest(command, when, payload), crypto.SHA256)
	if err != nil {
		return payload
	}
	out := append(when, byte(len(proof)))
	return append(append(out, proof...), payload...)
}

// Open checks the signature and the time.
func (s *Signer) Open(command string, signed []byte) ([]byte, error) {
	const head = 9 // the time, and the length of the signature
	if len(signed) < head || len(signed) < head+int(signed[8]) {
		return nil, errUnsigned
	}
	when, proof, payload := signed[:8], signed[head:head+int(signed[8])], signed[head+int(signed[8]):]
	if !ecdsa.VerifyASN1(s.public.Load(), digest(command, when, payload), proof) {
		return nil, errUnsigned
	}
	if age := time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(when)))); age.Abs() > signedFor {
		return nil, errLate
	}
	return payload, nil
}
