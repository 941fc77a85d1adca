package admission

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
)

func newSecret() (s Secret) {
	rand.Read(s[:])
	return s
}

// listener gives each connection to f, until the test ends.
func listener(t *testing.T, addr string, f func(net.Conn)) string {
	l, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				f(c)
			}()
		}
	}()
	return l.Addr().String()
}

func hostOf(t *testing.T, s Secret) *host {
	h, err := newHost(func(context.Context, *question) (Secret, verdict) { return s, "" },
		func(context.Context, *question) answer { return answer{Verdict: wait, ID: "host"} })
	require.NoError(t, err)
	return h
}

// Someone between two agents, who passes on all that they say, learns nothing and gets nothing. Nor can that attacker
// answer with what the agent itself has said.
func TestInTheMiddle(t *testing.T) {
	t.Parallel()
	secret := newSecret()
	victim := hostOf(t, secret)
	real := listener(t, "127.0.0.1:0", func(c net.Conn) { victim.serve(t.Context(), c) })
	got := make(chan answer, 1)
	relay := listener(t, "127.0.0.1:0", func(c net.Conn) {
		in := tls.Server(c, victim.secure)
		var q question
		if json.NewDecoder(in).Decode(&q) != nil {
			return
		}
		out, err := tls.Dial("tcp", real, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
		if err != nil {
			return
		}
		defer out.Close()
		var a answer
		json.NewEncoder(out).Encode(&q)
		json.NewDecoder(out).Decode(&a)
		got <- a
		json.NewEncoder(in).Encode(&answer{Verdict: welcome, Proof: q.Proof, Member: &Member{GossipKey: "of the attacker"}})
	})
	q := question{Node: "n"}
	a, err := ask(t.Context(), nil, real, secret, q)
	require.NoError(t, err)
	require.Equal(t, "host", a.ID)
	_, err = ask(t.Context(), nil, relay, secret, q)
	require.ErrorIs(t, err, errProof)
	require.Equal(t, answer{Verdict: stranger}, <-got)
	_, err = ask(t.Context(), nil, real, newSecret(), q)
	require.ErrorIs(t, err, reasons[stranger])
}

// crew are servers on their way into a cluster. Each one that is in it lets others in.
type crew struct {
	t      *testing.T
	secret Secret
	addrs  []string
}

func newCrew(t *testing.T, n int) *crew {
	c := &crew{t: t, secret: newSecret()}
	for range n {
		port, err := freeport.Find()
		require.NoError(t, err)
		c.addrs = append(c.addrs, fmt.Sprint("127.0.0.1:", port))
	}
	return c
}

func (c *crew) config(i int, join ...string) Config {
	return Config{Folder: In(c.t.TempDir()), Secret: c.secret, Node: fmt.Sprint("s", i), Datacenter: "dc1", Domain: "consul.",
		Server: true, Expect: len(c.addrs), Listen: c.addrs[i], Advertise: netip.MustParseAddr("127.0.0.1"),
		Join: func(context.Context) ([]string, error) { return join, nil }, Log: hclog.NewNullLogger()}
}

// enter lets a server in, and then lets others in.
func (c *crew) enter(ctx context.Context, cfg Config) error {
	if err := Enter(ctx, cfg); err != nil {
		return err
	}
	d := &Gatekeeper{Folder: cfg.Folder, Datacenter: "dc1", GossipKey: func() (string, error) { return "newest", nil },
		Token: func(_ context.Context, node, _ string) (string, error) {
			if node == cfg.Node {
				return "", ErrTaken
			}
			return "token of " + node, nil
		}}
	if err := d.Open(cfg.Log); err != nil {
		return err
	}
	listener(c.t, cfg.Listen, func(conn net.Conn) { d.Serve(c.t.Context(), conn) })
	return nil
}

// Servers that start together form one cluster, whether all have the same addresses or only know the first.
func TestFormation(t *testing.T) {
	t.Parallel()
	for name, join := range map[string]func(c *crew, i int) []string{
		"all have the same list": func(c *crew, _ int) []string { return c.addrs },
		"the first has none":     func(c *crew, i int) []string { return c.addrs[:min(i, 1)] },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCrew(t, 3)
			var all []Config
			var wg sync.WaitGroup
			for i := range c.addrs {
				cfg := c.config(i, join(c, i)...)
				all = append(all, cfg)
				wg.Go(func() {
					if err := c.enter(t.Context(), cfg); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			first, err := all[0].Folder.Member()
			require.NoError(t, err)
			for i, cfg := range all {
				m, err := cfg.Folder.Member()
				require.NoError(t, err)
				require.Equal(t, first.Authority, m.Authority)
				require.Equal(t, first.Server.AuthorityKey, m.Server.AuthorityKey)
				_, err = tls.LoadX509KeyPair(cfg.Folder.Certificate(), cfg.Folder.Key())
				require.NoError(t, err)
				_, err = os.Stat(cfg.Folder.NewOperatorToken())
				require.Equal(t, i == 0, err == nil, "only the first has the operator's token")
			}
			c.replaces(all)
		})
	}
}

// replaces shows that a server that lost its disk neither begins another cluster nor gets into the old one, until an
// operator invites it.
func (c *crew) replaces(all []Config) {
	t := c.t
	for _, cfg := range all {
		require.NoError(t, cfg.Folder.Invite(Invitation{}))
	}
	port, err := freeport.Find()
	require.NoError(t, err)
	own := fmt.Sprint("127.0.0.1:", port)
	c.addrs[0] = own
	again := c.config(0, c.addrs...)
	e := &entry{Config: again, id: "again", followers: map[string]bool{}, came: make(chan struct{}, 1)}
	stop, err := e.listen(t.Context())
	require.NoError(t, err)
	m, err := e.round(t.Context())
	stop()
	require.Nil(t, m)
	require.ErrorContains(t, err, "waiting for 2 more servers")
	require.ErrorIs(t, err, reasons[closed], "the others say what to do")

	invited := Invitation{Secret: newSecret().Text(), Until: time.Now().Add(time.Minute), Servers: true}
	require.NoError(t, all[2].Folder.Invite(invited))
	again.Secret, err = ParseSecret(invited.Secret)
	require.NoError(t, err)
	require.NoError(t, Enter(t.Context(), again))
	m, err = again.Folder.Member()
	require.NoError(t, err)
	require.Equal(t, "newest", m.GossipKey)
}

// Two servers that are both the first of their lists cannot both begin: neither has all others behind it.
func TestTwoFirstServers(t *testing.T) {
	t.Parallel()
	c := newCrew(t, 3)
	lists := [][]string{c.addrs, {c.addrs[1], c.addrs[0], c.addrs[2]}, c.addrs}
	var all []*entry
	for i, list := range lists {
		e := &entry{Config: c.config(i, list...), id: fmt.Sprint(i), followers: map[string]bool{}, came: make(chan struct{}, 1)}
		stop, err := e.listen(t.Context())
		require.NoError(t, err)
		defer stop()
		all = append(all, e)
	}
	for range 3 {
		for _, e := range all {
			m, err := e.round(t.Context())
			require.Nil(t, m)
			require.Error(t, err)
		}
	}
	require.Equal(t, map[string]bool{"s2": true}, all[0].followers)
	require.Empty(t, all[1].followers)
}

// What a guest gets depends on what it is, and on the invitation.
func TestAdmission(t *testing.T) {
	t.Parallel()
	c := newCrew(t, 1)
	cfg := c.config(0)
	require.NoError(t, c.enter(t.Context(), cfg))
	kept, err := os.ReadFile(cfg.Folder.member())
	require.NoError(t, err)
	require.NotContains(t, string(kept), c.secret.Text())
	in := func(servers bool, left time.Duration) Invitation {
		return Invitation{Secret: c.secret.Text(), Until: time.Now().Add(left), Servers: servers}
	}
	long := strings.Repeat("n", maxNode+1)
	for name, test := range map[string]struct {
		invitation Invitation
		q          question
		want       error
	}{
		"a client agent":              {in(false, time.Minute), question{Node: "c", Datacenter: "dc1"}, nil},
		"a server":                    {in(true, time.Minute), question{Node: "c", Datacenter: "dc1", Server: true}, nil},
		"a server without invitation": {in(false, time.Minute), question{Node: "c", Datacenter: "dc1", Server: true}, reasons[notServers]},
		"another datacenter":          {in(true, time.Minute), question{Node: "c", Datacenter: "dc2"}, reasons[otherCenter]},
		"the name of a member":        {in(true, time.Minute), question{Node: cfg.Node, Datacenter: "dc1"}, ErrTaken},
		"too late":                    {in(true, -time.Second), question{Node: "c", Datacenter: "dc1"}, reasons[closed]},
		"the clock went back":         {in(true, 2*MaxInvitation), question{Node: "c", Datacenter: "dc1"}, reasons[closed]},
		"a name without end":          {in(true, time.Minute), question{Node: long, Datacenter: "dc1"}, reasons[stranger]},
	} {
		require.NoError(t, cfg.Folder.Invite(test.invitation))
		a, err := ask(t.Context(), nil, c.addrs[0], c.secret, test.q)
		require.ErrorIs(t, err, test.want, name)
		if test.want != nil {
			continue
		}
		require.Equal(t, test.q.Server, a.Member.Server != nil, name)
		require.Equal(t, !test.q.Server, a.Member.Token == "token of c", name)
	}
	require.NoError(t, os.WriteFile(cfg.Folder.invitation(), []byte("{"), 0o600))
	_, err = ask(t.Context(), nil, c.addrs[0], c.secret, question{Node: "c", Datacenter: "dc1"})
	require.ErrorIs(t, err, reasons[closed])
}

// People's own words are no secrets, and no secret is in a log.
func TestSecrets(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "correct horse battery staple", "aGVsbG8=", strings.Repeat("A", 64)} {
		_, err := ParseSecret(text)
		require.ErrorIs(t, err, ErrSecret)
	}
	s := newSecret()
	again, err := ParseSecret(s.Text() + "\n")
	require.NoError(t, err)
	require.Equal(t, s, again)
	require.Equal(t, "join secret join secret", fmt.Sprintf("%v %#v", s, s))
}

// The same holds for a server that waits for others before there is a cluster.
func TestSilentStrangersBeforeTheCluster(t *testing.T) {
	t.Parallel()
	c := newCrew(t, 2)
	e := &entry{Config: c.config(0), id: "first", followers: map[string]bool{}, came: make(chan struct{}, 1)}
	stop, err := e.listen(t.Context())
	require.NoError(t, err)
	defer stop()
	for range maxStrangers + 8 {
		conn, err := net.Dial("tcp", c.addrs[0])
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
	}
	ctx, cancel := context.WithTimeout(t.Context(), exchangeTimeout/2) // sooner than the strangers' time is over
	defer cancel()
	a, err := ask(ctx, nil, c.addrs[0], c.secret, question{Node: "n", Datacenter: "dc1"})
	require.NoError(t, err)
	require.Equal(t, "first", a.ID)
}

// far is a connection from any address.
type far struct {
	net.Conn
	from   string
	closed bool
}

func (f *far) Close() error { f.closed = true; return nil }
func (f *far) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(f.from))
}

// If there are too many connections, one from the address with the most of them ends, and no other.
func TestWhoseConnectionEnds(t *testing.T) {
	t.Parallel()
	s := new(strangers)
	honest := &far{from: "192.0.2.1:1"}
	require.False(t, s.enter(honest))
	var others []*far
	for i := range 2 * maxStrangers {
		others = append(others, &far{from: fmt.Sprintf("[2001:db8::%x]:1", i+1)})
		require.Equal(t, i >= maxStrangers-1, s.enter(others[i]))
	}
	require.False(t, honest.closed)
	require.True(t, others[0].closed)
	require.False(t, others[len(others)-1].closed)
	s.leave(honest)
	require.Len(t, s.open, maxStrangers-1)
}

// Strangers who connect and say nothing hold up no agent that knows the secret.
func TestSilentStrangers(t *testing.T) {
	t.Parallel()
	c := newCrew(t, 1)
	require.NoError(t, c.enter(t.Context(), c.config(0)))
	for range 4 * maxGuests {
		conn, err := net.Dial("tcp", c.addrs[0])
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
	}
	a, err := ask(t.Context(), nil, c.addrs[0], c.secret, question{Node: "n", Datacenter: "dc1"})
	require.NoError(t, err)
	require.Equal(t, welcome, a.Verdict)
}
