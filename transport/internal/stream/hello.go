package stream

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"concord/transport"
)

// A connection begins with an introduction:
//
//	the side that dialled  magic, version, class, its own address, the address it dialled, nonce, names of its secrets
//	the other              magic, version, verdict, number of a secret that both have, nonce, proof
//	the first              proof, if there was one
//
// Addresses and the list of names begin with a byte for their length. A proof is an HMAC with the secret over the side
// that makes it and everything said before. So it is good for one connection, one direction and two addresses, and for
// nothing later.
//
// Magic and version have the same place in all versions. The side that dialled begins with its newest version. The
// other one answers in that version, or refuses it and names its own newest one, and is dialled again. So releases talk
// to each other if they have a version in common. A new one is added to the old ones.
const (
	magic  = "CNCD"
	oldest = 2
	newest = 3
	// the last version without answers: its side takes an answer for a malformed frame, and dials again at once
	mute      = 1
	maxLabel  = 255
	nonceSize = 32
	nameSize  = 8
	// maxSecrets bounds the names in a hello: those of two full keyrings.
	maxSecrets = 64
)

// The verdicts on a hello.
const (
	welcome       = iota // without a proof
	proven               // with one
	otherVersion         // which is in the answer
	otherAddress         // this is not the node that was dialled
	unknownSecret        // and one is required
	needsTLS             // the connection is plain, and this side takes no such ones
	notAllowed           // only servers may open a connection of this class
)

// The parts of an answer.
const (
	verdictAt  = len(magic) + 1
	secretAt   = verdictAt + 1
	saidAt     = secretAt + 1 + nonceSize // where the proof begins
	answerSize = saidAt + sha256.Size
)

var (
	errHello    = errors.New("not a handshake of this protocol")
	errAddress  = errors.New("a different server responds at this address")
	errNoSecret = errors.New("the remote agent has none of this cluster's gossip keys: " +
		"start all agents with the same key (encrypt)")
	errRefused = errors.New("the remote agent knows none of this agent's gossip keys: " +
		"start all agents with the same key (encrypt)")
	errNeedsTLS  = errors.New("the remote agent requires TLS: give this agent a certificate and set verify_outgoing")
	errNotServer = errors.New("the remote agent accepts this from servers only: " +
		"give this server a certificate from tls cert create -server " +
		"(or it takes the certificate for that of a service, by its SPIFFE ID: its log has the cause)")
	errForged   = errors.New("the remote agent failed to authenticate with the gossip key")
	errHTTP     = errors.New("an HTTP server responds at this address, not a member: the default gossip port is 8301")
	errNoAnswer = errors.New("the connection was closed without a response: the remote agent has just stopped, " +
		"has too many connections or runs an older release, or the port is not a member's")
)

// hello is the first message of the side that dialled.
type hello struct {
	version  byte
	class    transport.Class
	from, to transport.Addr
	nonce    [nonceSize]byte
	secrets  [][nameSize]byte
	exact    bool     // to is known to be an endpoint's own address, and no alias; it is said by exactMark
	guest    bool     // not said, but known from its handshake
	joiner   net.Conn // speaks TLS where others do not, and has said no hello; nil: it has
	foreign  *begun   // speaks another protocol; nil: it does not
}

func (h *hello) append(p []byte) []byte {
	p = append(append(p, magic...), h.version, byte(h.class), byte(len(h.from)))
	p = append(append(p, h.from...), byte(len(h.to)))
	p = append(append(append(p, h.to...), h.nonce[:]...), byte(len(h.secrets)))
	for _, name := range h.secrets {
		p = append(p, name[:]...)
	}
	return p
}

func readHello(r io.Reader) (hello, error) {
	var head [len(magic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return hello{}, fmt.Errorf("%w: %w", errHello, err)
	}
	if string(head[:len(magic)]) != magic {
		return hello{}, errHello
	}
	h := hello{version: head[len(magic)]}
	if h.version < oldest || h.version > newest {
		return h, errVersion(h.version)
	}
	class, err := readShort(r, 1)
	if err != nil {
		return h, err
	}
	if h.class = transport.Class(class[0]); h.class == 0 || h.class >= transport.Classes {
		return h, fmt.Errorf("%w: class %d", errHello, class[0])
	}
	for _, addr := range []*transport.Addr{&h.from, &h.to} {
		text, err := readCounted(r, 1)
		if err != nil || len(text) == 0 {
			return h, fmt.Errorf("%w: no address", errHello)
		}
		*addr = transport.Addr(text)
	}
	nonce, err := readShort(r, nonceSize)
	if err != nil {
		return h, err
	}
	copy(h.nonce[:], nonce)
	h.exact = string(nonce[:len(exactMark)]) == exactMark
	names, err := readCounted(r, nameSize)
	if err != nil || len(names) > maxSecrets*nameSize {
		return h, fmt.Errorf("%w: malformed names of secrets", errHello)
	}
	for name := range slices.Chunk(names, nameSize) {
		h.secrets = append(h.secrets, [nameSize]byte(name))
	}
	return h, nil
}

func readShort(r io.Reader, n int) ([]byte, error) {
	p := make([]byte, n)
	if _, err := io.ReadFull(r, p); err != nil {
		return nil, fmt.Errorf("%w: %w", errHello, err)
	}
	return p, nil
}

// readCounted reads a byte with a number, and then so many pieces.
func readCounted(r io.Reader, size int) ([]byte, error) {
	n, err := readShort(r, 1)
	if err != nil {
		return nil, err
	}
	return readShort(r, int(n[0])*size)
}

// errVersion is the version of another side that does not speak ours.
type errVersion byte

func (v errVersion) Error() string {
	return fmt.Sprintf("incompatible protocol version: run compatible releases on all agents: "+
		"the remote agent speaks version %d, this release versions %d to %d", byte(v), oldest, newest)
}

// inCommon returns the version in which to dial a side again that has refused one; false if there is none.
func inCommon(refused byte, why error) (byte, bool) {
	var theirs errVersion
	ok := errors.As(why, &theirs) && byte(theirs) >= oldest && byte(theirs) < refused
	return byte(theirs), ok
}

// nameOf names a secret without revealing it.
func nameOf(s transport.Secret) [nameSize]byte { return [nameSize]byte(mac(s, "name")) }

func mac(s transport.Secret, side string, said ...[]byte) []byte {
	h := hmac.New(sha256.New, s[:])
	h.Write([]byte(side + "\x00"))
	for _, p := range said {
		h.Write(p)
	}
	return h.Sum(nil)
}

// The sides of a proof.
const (
	dialled  = "dialled"
	accepted = "accepted"
)

// introduce names this side to the one that it dialled, and makes that one prove that it is of this cluster.
func introduce(c net.Conn, h hello, own transport.Credentials, timeout time.Duration) error {
	if len(h.from) > maxLabel || len(h.to) > maxLabel {
		return fmt.Errorf("%w: address of more than %d bytes", errHello, maxLabel)
	}
	own.Secrets = own.Secrets[:min(len(own.Secrets), maxSecrets)]
	for _, s := range own.Secrets {
		h.secrets = append(h.secrets, nameOf(s))
	}
	if rand.Read(h.nonce[:]); h.exact {
		copy(h.nonce[:], exactMark)
	}
	said := h.append(nil)
	c.SetDeadline(time.Now().Add(timeout))
	defer c.SetDeadline(time.Time{})
	if _, err := c.Write(said); err != nil {
		return err
	}
	var a [answerSize]byte
	_, err := io.ReadFull(c, a[:])
	if string(a[:len("HTTP")]) == "HTTP" {
		return errHTTP
	}
	if isAlert(err) {
		return fmt.Errorf("%w: %w", errTLS, err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	if string(a[:len(magic)]) != magic {
		return errHello
	}
	if v := a[len(magic)]; v != h.version {
		return errVersion(v)
	}
	switch verdict := a[verdictAt]; {
	case verdict == proven && int(a[secretAt]) < len(own.Secrets):
		s := own.Secrets[a[secretAt]]
		if !hmac.Equal(a[saidAt:], mac(s, accepted, said, a[:saidAt])) {
			return errForged
		}
		_, err := c.Write(mac(s, dialled, said, a[:]))
		return err
	case verdict == welcome && own.Required:
		return errNoSecret
	case verdict == welcome:
		return nil
	case verdict == otherAddress:
		return errAddress
	case verdict == unknownSecret:
		return errRefused
	case verdict == needsTLS:
		return errNeedsTLS
	case verdict == notAllowed:
		return errNotServer
	}
	return fmt.Errorf("%w: verdict %d", errHello, a[verdictAt])
}

// receive hears which node dialled, and makes it prove that it is of this cluster. names are the addresses under which
// this side may be dialled; none: any. allowed is an error if the peer may not open the connection; nil: it may.
func receive(c net.Conn, names []transport.Addr, own transport.Credentials, allowed func(*hello) error) (hello, error) {
	h, err := readHello(c)
	refuse := func(verdict byte, why error) error {
		_, err := c.Write(newAnswer(h.version, verdict, 0))
		return errors.Join(why, err)
	}
	switch {
	case errors.As(err, new(errVersion)) && h.version > mute:
		h.version = newest
		return h, refuse(otherVersion, err)
	case err != nil:
		return h, err
	case len(names) > 0 && !slices.Contains(names, h.to):
		return h, refuse(otherAddress, fmt.Errorf("it wants to reach %q, which is not this agent", h.to))
	}
	if allowed != nil {
		if err := allowed(&h); errors.Is(err, errHello) {
			return h, err
		} else if errors.Is(err, errElsewhere) {
			return h, refuse(otherAddress, err)
		} else if errors.Is(err, errPlain) {
			return h, refuse(needsTLS, err)
		} else if err != nil {
			return h, refuse(notAllowed, err)
		}
	}
	for _, s := range own.Secrets {
		if i := slices.Index(h.secrets, nameOf(s)); i >= 0 {
			return h, challenge(c, &h, s, byte(i))
		}
	}
	if own.Required {
		return h, refuse(unknownSecret, errNoSecret)
	}
	_, err = c.Write(newAnswer(h.version, welcome, 0))
	return h, err
}

func newAnswer(version, verdict, secret byte) []byte {
	a := make([]byte, answerSize)
	copy(a, magic)
	a[len(magic)], a[verdictAt], a[secretAt] = version, verdict, secret
	return a
}

// challenge proves that this side has a secret, and makes the other one prove it.
func challenge(c net.Conn, h *hello, s transport.Secret, number byte) error {
	a, said := newAnswer(h.version, proven, number), h.append(nil)
	rand.Read(a[secretAt+1 : saidAt])
	copy(a[saidAt:], mac(s, accepted, said, a[:saidAt]))
	if _, err := c.Write(a); err != nil {
		return err
	}
	proof, err := readShort(c, sha256.Size)
	if err == nil && !hmac.Equal(proof, mac(s, dialled, said, a)) {
		err = errForged
	}
	return err
}
