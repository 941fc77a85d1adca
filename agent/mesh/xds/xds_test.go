package xds

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var letters = map[string]string{"s": Secret, "c": Cluster, "e": Endpoint, "l": Listener, "r": Route, "x": "unknown"}

// talk is a conversation with one client, a step a line:
//
//	now c:a=1 e:a=1    the snapshot has version 1 of cluster a and of its endpoints
//	> c +a -b ok       the client asks for cluster a, drops b, and accepts the last response; "no" refuses it
//	< c a=1 -b         the server sends a, and says that b is gone; "<" alone: it sends nothing
//	! a                the server learns that the client refused a
//	? a                the last refusal that still stands is of a; "?" alone: there is none
//	later              all connections that stood have ended
//	hurry              the client had time enough to ask for more
//	retry              it is time to offer again what the client has refused
type talk struct {
	*Stream
	nonces  map[string]string
	refused *Refusal
	now     time.Duration
}

func (c *talk) step(t *testing.T, line string) {
	words := strings.Fields(line)
	switch words[0] {
	case "later":
		c.now += DrainTime
	case "hurry":
		require.True(t, c.Expects())
		c.Hurry()
	case "retry":
		c.Retry()
	case "now":
		c.Update(snapshot(words[1:]...))
	case ">":
		r := &Request{Type: letters[words[1]], Versions: map[string]string{}}
		for _, w := range words[2:] {
			name, version, has := strings.Cut(w, "=")
			switch {
			case w == "ok" || w == "no":
				if r.Nonce = c.nonces[r.Type]; w == "no" {
					r.Error = "bad"
				}
			case w == "old":
				r.Nonce = "old"
			case has:
				r.Versions[name] = version
			case w[0] == '-':
				r.Unsubscribe = append(r.Unsubscribe, w[1:])
			case w[0] == '+':
				r.Subscribe = append(r.Subscribe, w[1:])
			default:
				r.Names = append(r.Names, w)
			}
		}
		refused, err := c.Receive(r)
		require.NoError(t, err)
		c.refused = refused
	case "<":
		require.Equal(t, strings.Join(words, " "), c.next(), "step %q", line)
	case "?":
		standing := []string{"?"}
		if r := c.LastRefusal(); r != nil {
			standing = append(standing, r.Names...)
		}
		require.Equal(t, words, standing)
	case "!":
		require.NotNil(t, c.refused, line)
		require.Equal(t, Refusal{c.refused.Type, words[1:], "bad"}, *c.refused)
	default:
		t.Fatal(line)
	}
}

func (c *talk) next() string {
	r := c.Next(c.now)
	if r == nil {
		return "<"
	}
	c.nonces[r.Type] = r.Nonce
	text := "<"
	for letter, url := range letters {
		if url == r.Type {
			text += " " + letter
		}
	}
	for _, one := range r.Resources {
		text += " " + one.Name + "=" + one.Version
	}
	for _, name := range r.Removed {
		text += " -" + name
	}
	return text
}

// snapshot has resources such as "c:a=1". The endpoints of a cluster are its children. "c:a=1/p/q" is an aggregate
// of the clusters p and q, and "c:a=1?" is provisional. "l:a=1,2,-" has version 2 and then a removal as stand-ins.
func snapshot(all ...string) Snapshot {
	now := Snapshot{}
	for _, one := range all {
		letter, rest, _ := strings.Cut(one, ":")
		name, version, _ := strings.Cut(rest, "=")
		if now[letters[letter]] == nil {
			now[letters[letter]] = map[string]*Resource{}
		}
		version, others, _ := strings.Cut(version, ",")
		version, parts, aggregate := strings.Cut(version, "/")
		version, provisional := strings.CutSuffix(version, "?")
		r := &Resource{Name: name, Version: version}
		if aggregate {
			r.Parts = strings.Split(parts, "/")
		} else if letter == "c" {
			r.Children = []string{name}
		}
		if provisional {
			r.MakeProvisional()
		}
		if others != "" {
			var standIns []*Resource
			for other := range strings.SplitSeq(others, ",") {
				standIns = append(standIns, map[bool]*Resource{true: {Name: name, Version: other}}[other != "-"])
			}
			r.StandIns = slices.Values(standIns)
		}
		now[letters[letter]][name] = r
	}
	return now
}

func TestConversations(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		whole bool // the client is one of the state of the world
		steps string
	}{
		"an Envoy starts": {steps: `
			> c
			<
			now c:a=1 e:a=1 l:x=1
			< c a=1
			> l
			<
			> e +a
			< e a=1
			> c ok
			<
			> e ok
			< l x=1
			> l ok
			<`},
		"only what changed is sent": {steps: `
			now c:a=1 c:b=1
			> c
			< c a=1 b=1
			> c ok
			now c:a=1 c:b=2
			< c b=2
			> c ok
			<`},
		"a slow client gets the newest state alone": {steps: `
			now c:a=1
			> c
			< c a=1
			now c:a=2
			<
			now c:a=3
			> c ok
			< c a=3`},
		"new clusters come before the listener, old ones go after it": {steps: `
			now c:a=1 l:x=1
			> c
			> l
			< c a=1
			> c ok
			< l x=1
			> l ok
			now c:b=1 l:x=2
			< c b=1
			<
			> c ok
			< l x=2
			<
			> l ok
			<
			later
			< c -a
			> c ok
			<`},
		"an Envoy asks for endpoints after it has accepted their cluster": {steps: `
			now c:a=1 e:a=1 l:x=1
			> c
			> l
			< c a=1
			> c ok
			<
			> e +a
			< e a=1
			> e ok
			< l x=1
			> l ok
			now c:a=1 c:b=1 e:a=1 e:b=1 l:x=2
			< c b=1
			> c ok
			<
			now c:a=1 e:a=1 l:x=2
			< l x=2`},
		"a client that never asks for endpoints": {steps: `
			now c:a=1 e:a=1 l:x=1
			> c
			> l
			< c a=1
			> c ok
			<
			hurry
			< l x=1`},
		"a changed cluster gets its endpoints again": {steps: `
			now c:a=1 e:a=1
			> c
			> e +a
			< c a=1
			< e a=1
			> c ok
			> e ok
			now c:a=2 e:a=1
			< c a=2
			< e a=1
			> e ok
			> c ok
			<`},
		"one bad resource does not keep the others back": {steps: `
			now c:a=1 c:b=1 c:c=1 c:d=1
			> c
			< c a=1 b=1 c=1 d=1
			> c no
			< c a=1 b=1
			> c no
			< c a=1
			> c ok
			< c b=1
			> c no
			! b
			< c c=1
			> c ok
			< c d=1
			> c ok
			<
			now c:a=1 c:b=2 c:c=1 c:d=1
			< c b=2
			> c ok
			<`},
		"a refused cluster does not keep listeners back": {steps: `
			now c:a=1 l:x=1
			> c
			> l
			< c a=1
			> c no
			! a
			< l x=1`},
		"after a reconnect": {steps: `
			now c:a=1 c:b=2 l:x=1
			> c a=1 b=1 z=1
			> l x=1
			< c b=2
			> c ok
			<
			later
			< c -z
			> c ok
			<`},
		"a cluster changes before the client says which endpoints it has": {steps: `
			now c:a=2 e:a=1
			> c a=1
			< c a=2
			> e +a a=1
			< e a=1
			> e ok
			> c ok
			<`},
		"the last stream may have ended between a cluster and its endpoints": {steps: `
			now c:a=2 e:a=1
			> c a=2
			> e +a a=1
			< e a=1
			> e ok
			<`},
		"a new cluster gets its endpoints, although both are gone by then": {steps: `
			now c:a=1 e:a=1
			> c
			< c a=1
			now
			> e +a
			< e a=1
			> e ok
			> c ok
			<
			later
			< c -a
			> c ok
			< e -a`},
		"an aggregate replaces a cluster once its parts are warm": {steps: `
			now c:a=1 e:a=1 l:x=1
			> c a=1
			> e +a
			> l x=1
			< e a=1
			> e ok
			now c:a=2/p/q c:p=1 c:q=1 e:p=1 e:q=1 l:x=2
			< c p=1 q=1
			> c ok
			<
			> e +p +q
			< e p=1 q=1
			<
			> e ok
			< c a=2
			<
			> c ok
			< l x=2`},
		"an aggregate does not wait for a client that never asks for endpoints": {steps: `
			now c:a=2/p c:p=1 e:p=1
			> c a=1
			< c p=1
			> c ok
			<
			hurry
			< c a=2`},
		"a new aggregate comes with its parts": {steps: `
			now c:a=1/p c:p=1 e:p=1
			> c
			< c a=1 p=1`},
		"a client keeps its cluster and endpoints while these are unknown": {steps: `
			now c:a=2? e:a=0? c:b=1? e:b=0? l:x=2
			> c a=1
			> e +a a=1
			> l x=1
			< c b=1-provisional
			> c ok
			> e +b
			< e b=0-provisional
			> e ok
			< l x=2
			> l ok
			<
			now c:a=2 e:a=1 c:b=1? e:b=0? l:x=2
			< c a=2
			< e a=1`},
		"a later change reaches a cluster whose endpoints are unknown": {steps: `
			now c:a=2? e:a=0?
			> c a=1
			> e +a a=1
			<
			now c:a=3? e:a=0?
			< c a=3-provisional
			< e a=0-provisional`},
		"a name that does not exist, and then does": {steps: `
			now e:a=1
			> e +b
			< e -b
			> e ok
			<
			now e:b=1
			< e b=1
			> e ok +b
			< e b=1
			> e -b ok
			now e:b=2
			<`},
		"all by name, and no more": {steps: `
			now e:a=1 e:b=1
			> e +* +b
			< e a=1 b=1
			> e ok -*
			now e:a=2 e:b=2
			< e b=2`},
		"a name is dropped beside all": {steps: `
			now c:a=1 c:b=1
			> c +* +b +z
			< c a=1 b=1
			> c ok
			< c -z
			> c ok -b -z
			< c b=1
			> c ok
			< c -z
			> c ok
			<`},
		"all by a star, and nothing any more": {whole: true, steps: `
			now c:a=1
			> c *
			< c a=1
			> c ok *
			now c:a=2
			< c a=2
			> c ok
			now c:a=3
			<`},
		"unknown types": {steps: `
			now c:a=1
			> x
			<`},
		"the state of the world": {whole: true, steps: `
			now c:a=1 c:b=1 l:x=1
			> c
			< c a=1 b=1
			> c ok
			now c:a=1 c:d=1 l:x=1
			> l
			< c a=1 b=1 d=1
			> c ok
			< l x=1
			> l ok
			<
			later
			< c a=1 d=1
			> c no
			! b
			<`},
		"grpc-go asks by name, from the listener on": {whole: true, steps: `
			now l:a=1 r:a=1 c:a=1 e:a=1 l:b=1
			> l a
			< l a=1
			> l a ok
			<
			> r a
			< r a=1
			> r a ok
			> c a
			< c a=1
			> c a ok
			> e a
			< e a=1
			> e a ok
			<
			> l a b ok
			< l a=1 b=1
			> l a old
			<
			> l a ok
			<
			> l a z ok
			< l a=1
			> l a z ok
			<`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			talk := &talk{Stream: New(!c.whole), nonces: map[string]string{}}
			for line := range strings.Lines(strings.TrimSpace(c.steps)) {
				talk.step(t, line)
			}
		})
	}
}

func TestRefusedRequests(t *testing.T) {
	t.Parallel()
	_, err := New(true).Receive(&Request{})
	require.ErrorIs(t, err, ErrNoType)
	names := make([]string, MaxNames+1)
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	_, err = New(true).Receive(&Request{Type: Endpoint, Subscribe: names})
	require.ErrorIs(t, err, ErrNames)
	_, err = New(false).Receive(&Request{Type: Endpoint, Names: names})
	require.ErrorIs(t, err, ErrNames)
}

// client does what the protocol asks of clients, and refuses some resources.
type client struct {
	has     map[string]map[string]string // name to version, by type
	names   map[string][]string
	pending []*Request
}

// take applies a response. One bad resource spoils all of it.
func (c *client) take(r *Response, incremental bool, bad string) {
	answer := &Request{Type: r.Type, Nonce: r.Nonce, Names: c.names[r.Type]}
	c.pending = append(c.pending, answer)
	now := maps.Clone(c.has[r.Type])
	if !incremental && (r.Type == Cluster || r.Type == Listener) || now == nil {
		now = map[string]string{}
	}
	for _, one := range r.Resources {
		if now[one.Name] = one.Version; one.Version == bad {
			answer.Error = "bad"
			return
		}
	}
	for _, name := range r.Removed {
		delete(now, name)
	}
	c.has[r.Type] = now
}

// Whatever happens on the way, the client ends with what the last snapshot has.
func FuzzStream(f *testing.F) {
	f.Add(true, []byte("\x00\x01\x02\x03\x04\x85\x06\x07\x08"))
	f.Add(false, []byte("\x00\x41\x82\xc3\x04\x85\x06\x07\x08"))
	f.Fuzz(func(t *testing.T, incremental bool, steps []byte) {
		s, c := New(incremental), client{has: map[string]map[string]string{}, names: map[string][]string{}}
		urls := []string{Cluster, Endpoint, Listener, Route}
		wanted := Snapshot{}
		s.Update(wanted)
		for _, url := range urls {
			r := &Request{Type: url}
			if url == Endpoint || url == Route {
				c.names[url] = []string{"0", "1", "2", "3"}
				r.Names, r.Subscribe = c.names[url], c.names[url]
			}
			_, err := s.Receive(r)
			require.NoError(t, err)
		}
		for i := 0; i < len(steps)+20 || len(c.pending) > 0; i++ {
			b := byte(i)
			if i < len(steps) {
				b = steps[i]
			}
			switch {
			case i < len(steps) && b&1 == 0: // another version of a resource, or none
				url, name := urls[b>>1&3], fmt.Sprint(b>>3&3)
				next := maps.Clone(wanted)
				if next[url] = maps.Clone(wanted[url]); next[url] == nil {
					next[url] = map[string]*Resource{}
				}
				if delete(next[url], name); b>>5 != 0 {
					next[url][name] = &Resource{Name: name, Version: fmt.Sprint(b >> 5), Children: []string{name}}
				}
				wanted = next
				s.Update(wanted)
			case len(c.pending) > 0:
				at := int(b>>1) % len(c.pending)
				_, err := s.Receive(c.pending[at])
				require.NoError(t, err)
				c.pending = slices.Delete(c.pending, at, at+1)
			}
			now := time.Duration(i) * DrainTime / 4
			for r := s.Next(now); r != nil; r = s.Next(now) {
				c.take(r, incremental, "7")
			}
			require.Less(t, i, 100*len(steps)+1000, "the conversation never ends")
		}
		for _, url := range urls {
			for name, r := range wanted[url] {
				if r.Version != "7" && (incremental || !bad(wanted[url])) {
					require.Equal(t, r.Version, c.has[url][name], "%s %s", url, name)
				}
			}
			for name := range c.has[url] {
				if incremental || url == Cluster || url == Listener { // else nothing tells a client
					require.True(t, wanted[url][name] != nil || !incremental && bad(wanted[url]), "%s %s", url, name)
				}
			}
		}
	})
}

func bad(all map[string]*Resource) bool {
	for _, r := range all {
		if r.Version == "7" {
			return true
		}
	}
	return false
}
