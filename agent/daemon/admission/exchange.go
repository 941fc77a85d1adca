package admission

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"concord/agent/node/clusterid"
	"concord/internal/ca"
	"concord/transport/network"
)

// An exchange is one question and one answer, in JSON over TLS 1.3. The certificate of the side that answers proves
// nothing. Instead, both sides prove that they know the secret and that they are the two ends of this connection.
const protocol = "concord-join/1"

// Bounds of an exchange.
const (
	exchangeTimeout = 10 * time.Second
	maxMessage      = 64 << 10 // bytes
	maxNode         = 512      // bytes of a node's name
)

type question struct {
	Proof            []byte
	Node, Datacenter string
	Server           bool
	// Leader is the ID of the side that is to make the cluster, if the agent has heard from it before.
	Leader string `json:",omitempty"`
	// ByToken tells that a client agent proves its token, and not a join secret. NodeID comes from an agent that runs.
	ByToken bool   `json:",omitempty"`
	NodeID  string `json:",omitempty"`
	// ByAuthority tells that a server proves the key of the agent CA, to get the gossip key.
	ByAuthority bool `json:",omitempty"`
	// Compares tells that a client agent only wants to know the cluster. Rival is another one that it has found.
	Compares bool  `json:",omitempty"`
	Rival    *Side `json:",omitempty"`
}

type answer struct {
	Verdict verdict
	Proof   []byte       `json:",omitempty"` // comes with wait and welcome, which count only with it
	ID      string       `json:",omitempty"` // of a server that waits for others itself
	Member  *Member      `json:",omitempty"`
	Cluster clusterid.ID `json:",omitempty"` // for a question that compares
}

type verdict string

const (
	welcome     verdict = "welcome"
	wait        verdict = "wait" // there is no working cluster yet
	closed      verdict = "closed"
	stranger    verdict = "stranger"
	noToken     verdict = "no-token" // in place of stranger, for a question by token
	notServers  verdict = "not-servers"
	otherCenter verdict = "datacenter"
	taken       verdict = "taken"
	failed      verdict = "failed"
)

// reasons are what the refused side tells its user. Nobody has proven these verdicts, so they have no other effect.
var reasons = map[verdict]error{
	closed: errors.New("the cluster has no open invitation: run `invite` on one of its servers, " +
		"and give this agent the new join secret that it prints"),
	stranger:    errors.New("the remote agent has a different join secret"),
	noToken:     ErrUnknown,
	notServers:  errors.New("this secret is for client agents only: run `invite -server` on a server"),
	otherCenter: errors.New("the remote agent is in another datacenter"),
	taken:       ErrTaken,
	failed:      errors.New("the remote agent cannot admit agents yet: see its log"),
}

// isRefusal tells whether the other side answered, and does not let this agent in.
func isRefusal(err error) bool {
	for _, reason := range reasons {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}

// ErrTaken tells that a member has the name of the agent that wants to come in.
var ErrTaken = errors.New("this agent's name is already used by a member or a catalog node: choose another with -node")

var (
	errVerdict = errors.New("the remote agent sent a response that this release does not support")
	errProof   = errors.New("the remote agent failed to authenticate with the join secret")
)

// The sides of a proof.
const (
	asks    = "asks"
	answers = "answers"
)

// prove shows that a side knows the secret, on this connection only. Someone in the middle has two connections, with
// different keys, so a proof for one of them is worth nothing on the other.
func prove(s Secret, side string, c tls.ConnectionState) ([]byte, error) {
	binding, err := c.ExportKeyingMaterial("EXPORTER-concord-join", nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	h := hmac.New(sha256.New, s[:])
	h.Write([]byte(protocol + " " + side + "\x00"))
	h.Write(binding)
	return h.Sum(nil), nil
}

func proves(proof []byte, s Secret, side string, c tls.ConnectionState) bool {
	want, err := prove(s, side, c)
	return err == nil && hmac.Equal(proof, want)
}

// ask asks the agent at an address to let this one in.
func ask(ctx context.Context, n network.Network, addr string, s Secret, q question) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	return connect(ctx, n, addr).ask(ctx, s, q)
}

// ask puts the question, and closes the connection.
func (to connection) ask(ctx context.Context, s Secret, q question) (_ *answer, err error) {
	if to.err != nil {
		return nil, to.err
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	c := to.conn.(*tls.Conn)
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if q.Proof, err = prove(s, asks, c.ConnectionState()); err != nil {
		return nil, err
	}
	if err := json.NewEncoder(c).Encode(&q); err != nil {
		return nil, err
	}
	a := new(answer)
	if err := json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(a); err != nil {
		return nil, fmt.Errorf("%w: %w", errVerdict, err)
	}
	if a.Verdict != welcome && a.Verdict != wait {
		if err := reasons[a.Verdict]; err != nil {
			return nil, err
		}
		return nil, errVerdict
	}
	if !proves(a.Proof, s, answers, c.ConnectionState()) {
		return nil, errProof
	}
	if a.Verdict == welcome && (a.Member == nil || (a.Member.Server != nil) != q.Server) {
		return nil, errVerdict
	}
	return a, nil
}

// host answers the questions of agents that want to come in.
type host struct {
	secure *tls.Config
	// secret is the one that a guest has to prove, unless there is a refusal.
	secret func(context.Context, *question) (s Secret, refusal verdict)
	// reply answers a guest that knows the secret.
	reply func(context.Context, *question) answer
}

func newHost(secret func(context.Context, *question) (Secret, verdict),
	reply func(context.Context, *question) answer) (*host, error) {
	_, pair, err := ca.New(ca.Root{CommonName: "Concord", Valid: lifetime}, time.Now())
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	return &host{&tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13,
		NextProtos: []string{protocol}}, secret, reply}, err
}

// serve answers one question, and tells whose it was.
func (h *host) serve(ctx context.Context, nc net.Conn) (q question, v verdict, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	nc.SetDeadline(time.Now().Add(exchangeTimeout))
	c := tls.Server(nc, h.secure)
	if err := c.HandshakeContext(ctx); err != nil {
		return q, "", err
	}
	if err := json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(&q); err != nil {
		return q, "", err
	}
	secret, refusal := h.secret(ctx, &q)
	a := answer{Verdict: refusal}
	switch {
	case refusal != "":
	case proves(q.Proof, secret, asks, c.ConnectionState()) && q.Node != "" && len(q.Node) <= maxNode:
		a = h.reply(ctx, &q)
		if a.Proof, err = prove(secret, answers, c.ConnectionState()); err != nil {
			return q, "", err
		}
	case q.ByToken:
		a.Verdict = noToken
	default:
		a.Verdict = stranger
	}
	return q, a.Verdict, errors.Join(json.NewEncoder(c).Encode(&a), c.Close())
}
