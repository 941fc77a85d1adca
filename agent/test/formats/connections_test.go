package formats

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/serf/snapshot"
	"concord/transport"
	"concord/transport/seal"
	"concord/transport/tcp"
	"concord/transport/udp"
)

// TestDatagrams: the bytes around a gossip packet are its encryption, and the frame of a datagram.
func TestDatagrams(t *testing.T) {
	t.Parallel()
	key, err := seal.NewKey([]byte("sixteen bytes..."))
	require.NoError(t, err)
	sealer := func(random string) *seal.Sealer {
		s, err := seal.New(seal.Config{Label: "label", Random: bytes.NewReader([]byte(random)), MaxSessions: 4})
		require.NoError(t, err)
		return s
	}
	sealed, err := sealer("three sessions of 8 byte").Seal(nil, key, seal.Datagram, []byte("packet"))
	require.NoError(t, err)
	sealed = frozen(t, "connections/sealed", sealed)
	plain, err := sealer("and another three of them").Open([]*seal.Key{key}, seal.Datagram, sealed)
	require.NoError(t, err)
	require.Equal(t, "packet", string(plain))

	socket, err := udp.Listen("127.0.0.1:0", hclog.NewNullLogger())
	require.NoError(t, err)
	defer socket.Close()
	raw, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer raw.Close()
	buf := make([]byte, udp.BufferSize)
	require.NoError(t, socket.Send(buf, raw.LocalAddr().(*net.UDPAddr).AddrPort(), sealed))
	n, err := raw.Read(buf)
	require.NoError(t, err)
	datagram := frozen(t, "connections/datagram", buf[:n])
	_, err = raw.WriteTo(datagram, socket.Addr())
	require.NoError(t, err)
	payload, _, err := socket.Receive(make([]byte, udp.BufferSize))
	require.NoError(t, err)
	require.Equal(t, sealed, payload)
}

type delivered chan transport.Envelope

func (d delivered) Deliver(e transport.Envelope) { d <- e }
func (d delivered) PeerEvent(transport.Event)    {}

// The answer to a hello: magic and version, a verdict, the number of a secret, a nonce, and a proof.
const (
	nonceSize  = 32
	answerHead = 7
	answerSize = answerHead + nonceSize + sha256.Size
)

func start(t *testing.T, listen string, secret transport.Secret) (*tcp.Transport, delivered) {
	credentials := func() transport.Credentials { return transport.Credentials{Secrets: []transport.Secret{secret}} }
	tr, err := tcp.New(tcp.Config{Listen: listen, Advertise: "one", Credentials: credentials})
	require.NoError(t, err)
	got := make(delivered, 1)
	tr.Start(got)
	t.Cleanup(func() { require.NoError(t, tr.Close()) })
	return tr, got
}

// TestStreams plays the other side of a connection, once of one that the transport opens and once of one that it
// accepts.
func TestStreams(t *testing.T) {
	t.Parallel()
	secret := transport.Secret([]byte("a secret of thirty-two bytes ..."))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	dialler, _ := start(t, "", secret)
	to := ln.Addr().String()
	dialler.Send(transport.Envelope{To: transport.Addr(to), Class: transport.RPC, Payload: []byte("payload")})
	c, err := ln.Accept()
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(20*time.Second)))
	// magic and version, class, "one", the address, a nonce, and the name of one secret
	hello := read(t, c, 5+1+4+1+len(to)+nonceSize+1+8)
	nonce := hello[len(hello)-9-nonceSize:][:nonceSize]
	clear(nonce)
	known := bytes.Replace(hello, append([]byte{byte(len(to))}, to...), []byte("\x04addr"), 1)
	known = frozen(t, "connections/hello-3", known)
	_, err = c.Write(append([]byte("CNCD\x03\x00"), make([]byte, answerSize-6)...)) // welcome, without a proof
	require.NoError(t, err)
	frame := frozen(t, "connections/frame", read(t, c, 4+len("payload")))

	require.EqualValues(t, len("payload"), binary.BigEndian.Uint32(frame))
	for _, known := range [][]byte{kept(t, "connections/hello", nil), known} {
		meets(t, secret, known, frame)
	}
}

// meets opens a connection with a hello of some version, sends a frame, and gets a large answer.
func meets(t *testing.T, secret transport.Secret, known, frame []byte) {
	acceptor, got := start(t, "127.0.0.1:0", secret)
	c, err := net.Dial("tcp", acceptor.Addr().String())
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(20*time.Second)))
	_, err = c.Write(known)
	require.NoError(t, err)
	answer := read(t, c, answerSize)
	version := known[4]
	require.Equal(t, "CNCD"+string(version)+"\x01\x00", string(answer[:answerHead]), "proven, with the first secret")
	unproven := answer[:answerHead+nonceSize]
	require.Equal(t, proof(secret, "accepted", known, unproven), answer[len(unproven):])
	_, err = c.Write(append(proof(secret, "dialled", known, answer), frame...))
	require.NoError(t, err)
	e := <-got
	require.Equal(t, transport.Envelope{From: "one", To: "one", Conn: e.Conn, Class: transport.RPC,
		Payload: []byte("payload")}, e)

	const large = 200_000 // in parts of 2^17 bytes from version 3 on
	acceptor.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: make([]byte, large)})
	head, rest := []uint32{large}, large
	if version > 2 {
		head, rest = []uint32{1<<31 | 1<<17, 1, large}, 1<<17
	}
	require.Equal(t, head, words(read(t, c, 4*len(head))))
	read(t, c, rest)
	if version > 2 {
		require.Equal(t, []uint32{1<<31 | 1<<30 | (large - 1<<17), 1, large}, words(read(t, c, 12)))
	}
}

func words(p []byte) (out []uint32) {
	for ; len(p) > 0; p = p[4:] {
		out = append(out, binary.BigEndian.Uint32(p))
	}
	return out
}

func read(t *testing.T, r io.Reader, n int) []byte {
	p := make([]byte, n)
	_, err := io.ReadFull(r, p)
	require.NoError(t, err)
	return p
}

func proof(secret transport.Secret, side string, said ...[]byte) []byte {
	h := hmac.New(sha256.New, secret[:])
	h.Write([]byte(side + "\x00"))
	h.Write(bytes.Join(said, nil))
	return h.Sum(nil)
}

// TestTags: the facts that members put into their tags.
func TestTags(t *testing.T) {
	t.Parallel()
	client := node.Config{ID: nodeID, Name: "one", Build: "1.2.3", RPCAddr: "node:one"}
	described(t, "connections/tags-client.txt", describe(client.WithDefaults().LAN.Swim.Tags))
	server := client
	server.Server, server.Expect, server.RPCAddr = true, 3, "192.0.2.1:8300"
	server.WAN.Swim.Addr = netip.MustParseAddrPort("192.0.2.1:8302")
	server = server.WithDefaults()
	for _, tags := range []map[string]string{server.LAN.Swim.Tags, server.WAN.Swim.Tags} {
		require.Contains(t, tags, node.TagLevel)
		tags[node.TagLevel] = "the newest kind" // which grows with each new command
	}
	described(t, "connections/tags-server.txt", describe(server.LAN.Swim.Tags))
	described(t, "connections/tags-server-wan.txt", describe(server.WAN.Swim.Tags))
}

// TestGossipAgent: the snapshot of an agent that only gossips.
func TestGossipAgent(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "snapshot")
	s, _, err := snapshot.Open(file, false)
	require.NoError(t, err)
	require.NoError(t, s.SetID(nodeID))
	require.NoError(t, s.SetIncarnation(17))
	require.NoError(t, s.SetEventTime(300))
	require.NoError(t, s.SetQueryTime(400))
	require.NoError(t, s.SetAlive("one", netip.MustParseAddrPort("192.0.2.1:7946")))
	require.NoError(t, s.SetAlive("two", netip.MustParseAddrPort("192.0.2.2:7946")))
	require.NoError(t, s.SetGone("two"))
	require.NoError(t, s.Close())
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, frozen(t, "gossip-agent/snapshot", text), 0o600))
	s, state, err := snapshot.Open(file, false)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	described(t, "gossip-agent/content.txt", describe(&state))
}
