package pool

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/internal/test/cost"
	"concord/swim"
)

func lonely() *member {
	p := &Pool{cfg: node.Config{Name: "me", Datacenter: "dc1"}, strangers: map[netip.AddrPort]peer{}}
	p.cfg.LAN.Swim.Addr, p.cfg.LAN.Swim.MaxMembers = netip.MustParseAddrPort("127.0.0.1:1"), 2
	p.ctx, p.cfg.LAN.Swim.MaxState = context.Background(), 1<<20
	p.own.Store(&self{tags: map[string]string{tagConcord: "ours"}})
	return &member{pool: p}
}

func meta(pairs ...string) []byte {
	tags := map[string]string{tagDatacenter: "dc1"}
	for i := 0; i < len(pairs); i += 2 {
		tags[pairs[i]] = pairs[i+1]
	}
	return append([]byte{tagsFollow}, pack(tags, &codec.MsgpackHandle{})...)
}

func TestWhoIsAMember(t *testing.T) {
	t.Parallel()
	m := lonely()
	alive := func(name string, port uint16, tags ...string) error {
		return m.NotifyAlive(&memberlist.Node{Name: name, Addr: net.IPv4(127, 0, 0, 1), Port: port, Meta: meta(tags...)})
	}
	require.NoError(t, alive("agent", 2, tagRole, "node"))
	require.NoError(t, alive("ours", 3, tagRole, roleServer, tagConcord, "ours"))
	require.NoError(t, alive("new", 3, tagRole, roleServer, tagConcord, ""))
	require.NoError(t, alive("me", 1, tagRole, roleServer), "Serf has to refute it")
	require.Empty(t, m.pool.strangers)
	require.Error(t, alive("me", 4, tagRole, roleServer))
	require.Error(t, alive("theirs", 5, tagRole, roleServer, tagConcord, "theirs"))
	require.Len(t, m.pool.strangers, 2)
	require.ErrorContains(t, alive("abroad", 6, tagDatacenter, "dc2"), "dc2")
	require.ErrorContains(t, alive("odd", 7, tagID, "7"), "not valid")
	m.names.Store(&map[string]bool{"me": true, "agent": true})
	require.NoError(t, alive("agent", 2))
	require.ErrorContains(t, alive("third", 8), "too many")
}

func TestAllowedNetworks(t *testing.T) {
	t.Parallel()
	m := lonely()
	m.pool.cfg.AllowedLAN = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/30"), netip.MustParsePrefix("fd00::/8")}
	for ip, allowed := range map[string]bool{"127.0.0.2": true, "fd00::1": true, "127.0.0.4": false, "::1": false} {
		err := m.NotifyAlive(&memberlist.Node{Name: "agent", Addr: net.ParseIP(ip), Port: 2, Meta: meta()})
		require.Equal(t, allowed, err == nil, "%s: %v", ip, err)
	}
	m.pool.view.Store(&view{})
	restored := swim.Member{Update: swim.Update{Name: "outside", Addr: netip.MustParseAddrPort("127.0.0.4:0")}}
	require.Equal(t, node.Ended, m.pool.testify([]swim.Member{restored}).Findings["outside"])
}

func TestWhatAVisitFinds(t *testing.T) {
	t.Parallel()
	p := lonely().pool
	member := func(name string, state swim.State) swim.Member {
		return swim.Member{Update: swim.Update{Name: name, ID: name, State: state}}
	}
	p.view.Store(&view{servers: []swim.Member{member("ours", swim.StateAlive)},
		agents: []swim.Member{member("failed", swim.StateDead), member("left", swim.StateLeft)}})
	listed := func(name string, state memberlist.NodeStateType, tags ...string) peer {
		return peerOf(&memberlist.Node{Name: name, State: state, Meta: meta(append([]string{tagID, name}, tags...)...)})
	}
	const alive = memberlist.StateAlive
	it, theirs := listed("it", alive), listed("theirs", alive, tagRole, roleServer)
	ours := listed("ours", alive, tagRole, roleServer, tagConcord, "ours")
	for name, x := range map[string]struct {
		others                []peer
		otherCluster, inTouch bool
	}{
		"alone":                       {},
		"with a server of others":     {[]peer{theirs}, true, false},
		"that server has failed":      {[]peer{listed("theirs", memberlist.StateDead, tagRole, roleServer)}, false, false},
		"with servers of both":        {[]peer{theirs, ours}, false, true},
		"with an unheard agent":       {[]peer{listed("failed", alive)}, false, true},
		"with that agent's namesake":  {[]peer{listed("failed", alive, tagID, "other")}, false, false},
		"with an agent that has left": {[]peer{listed("left", alive)}, false, false},
	} {
		require.Equal(t, node.Visit{Responded: true, Listed: true, ID: "it", OtherCluster: x.otherCluster, InTouch: x.inTouch},
			p.visitOf("it", report{spoke: true, peers: append(x.others, it)}), name)
	}
	abroad := []peer{listed("it", alive, tagDatacenter, "dc2")}
	require.Equal(t, node.Visit{Responded: true}, p.visitOf("it", report{spoke: true, peers: abroad}))
	require.Equal(t, node.Visit{Responded: true, Unreadable: true}, p.visitOf("it", report{spoke: true}))
}

func FuzzTags(f *testing.F) {
	f.Add(meta(tagRole, roleServer), []byte{127, 0, 0, 1})
	f.Add([]byte{tagsFollow, 0xdf, 0x7f, 0xff, 0xff, 0xff}, []byte{1})
	f.Add([]byte{tagsFollow, 0x81, 0xdb, 0x7f, 0xff, 0xff, 0xff}, []byte{})
	f.Fuzz(func(t *testing.T, tags, addr []byte) {
		cost.Below(t, func() {
			_ = lonely().NotifyAlive(&memberlist.Node{Name: "a", Addr: addr, Meta: tags})
		})
	})
}

// memberlist takes the versions of a member for six bytes, and must survive fewer.
func TestAScreenedListArrivesWhole(t *testing.T) {
	t.Parallel()
	for _, versions := range []string{"\x01\x05\x02\x02\x05\x04", "\x01\x05\x02\x02\x05", "\x01"} {
		const pushPull = 6
		message := slices.Concat([]byte{pushPull}, pack(map[string]int{"Nodes": 1}, &codec.MsgpackHandle{}),
			pack(map[string]string{"Name": "a", "Vsn": versions}, &codec.MsgpackHandle{}))
		near, far := net.Pipe()
		defer near.Close()
		go far.Write(message)
		c, err := lonely().pool.screen(near)
		require.NoError(t, err)
		again, _ := io.ReadAll(c)
		require.Equal(t, message, again)
	}
}

// memberlist takes the first byte of a decrypted message for its type, even if the message is empty.
func TestAStreamThatMakesMemberlistPanicIsScreened(t *testing.T) {
	t.Parallel()
	key, nonce := make([]byte, 16), make([]byte, 12)
	block, err := aes.NewCipher(key)
	require.NoError(t, err)
	gcm, err := cipher.NewGCM(block)
	require.NoError(t, err)
	const encrypted, version = 10, 1
	head := []byte{encrypted, 0, 0, 0, byte(1 + len(nonce) + gcm.Overhead())}

	p := lonely().pool
	p.own.Store(&self{keys: []string{base64.StdEncoding.EncodeToString(key)}})
	p.cfg.LAN.AcceptPlaintext = true
	near, far := net.Pipe()
	defer near.Close()
	go far.Write(slices.Concat(head, []byte{version}, nonce, gcm.Seal(nil, nonce, nil, head)))
	_, err = p.screen(near)
	require.ErrorIs(t, err, errMalformed)
}
