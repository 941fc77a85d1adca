package catalog

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/internal/field"
	"concord/raft/autopilot"
	"concord/swim/coordinate"
)

// example is a kind of record with one example.
type example struct {
	name   string
	bytes  []byte
	decode func([]byte) ([]byte, error) // and encode again
}

func again[T any](decode func([]byte) (T, error), encode func(T) []byte) func([]byte) ([]byte, error) {
	return func(b []byte) ([]byte, error) {
		v, err := decode(b)
		if err != nil {
			return nil, err
		}
		return encode(v), nil
	}
}

func rewritten[T any, P recordOf[T]](b []byte) ([]byte, error) {
	v, err := decode[T, P](b)
	if err != nil {
		return nil, err
	}
	return encode(P(v)), nil
}

func records() []example {
	node := &Node{ID: "i", Node: "n", Address: "a", Datacenter: "d", TaggedAddresses: map[string]string{"lan": "x", "wan": "y"}, Meta: map[string]string{}, RaftIndex: RaftIndex{300, 1 << 63}, Locality: &Locality{"north", "n1"}}
	service := &NodeService{Kind: "k", ID: "i", Service: "s", Tags: []string{"", "t"}, Address: "a", TaggedAddresses: map[string]ServiceAddress{"lan": {"x", -1}}, Meta: map[string]string{"a": "b"}, Port: 65535, Weights: &Weights{-2, 300}, EnableTagOverride: true, RaftIndex: RaftIndex{1, 2}, SocketPath: "/s", Locality: &Locality{},
		Ports: Ports{{"p", 1, true}}, Mesh: Mesh{Proxy: "{}", Connect: Connect{Native: true}}}
	check := &HealthCheck{Node: "n", CheckID: "c", Name: "x", Status: "passing", Notes: "no", Output: "out", ServiceID: "s", ServiceName: "t", ServiceTags: []string{"u"}, Type: "http",
		Definition: CheckDefinition{&Probe{HTTP: "h", TLSSkipVerify: true, Header: map[string][]string{"a": {"b", "c"}, "d": nil}, Method: "M", TCP: "t", Interval: "1s", Timeout: "2s", DeregisterCriticalServiceAfter: "3m", TLSServerName: "n", Body: "b", UDP: "u", GRPC: "g", H2PING: "p", OSService: "o", DisableRedirects: true, TCPUseTLS: true, GRPCUseTLS: true, H2PingUseTLS: true, SessionName: "s"}},
		RaftIndex:  RaftIndex{7, 8}, Interval: "1s", Timeout: "2s", ExposedPort: 80, StatusSince: dawn}
	place := &Coordinate{Node: "n", Coord: coordinate.New(), RaftIndex: RaftIndex{1 << 40, 3}}
	place.Coord.Vec[7], place.Coord.Adjustment = -0.25, math.Pi
	config := &AutopilotConfig{autopilot.Config{CleanupDeadServers: true, LastContactThreshold: -5, MaxTrailingLogs: 6, MinQuorum: 7}, RaftIndex{9, 10}, AutopilotExtras{RedundancyZoneTag: "zone", UpgradeVersionTag: "version"}}
	entry := &DirEntry{LockIndex: 3, Key: "key", Flags: 1 << 63, Value: []byte("v"), Session: "s", RaftIndex: RaftIndex{4, 5}}
	entryAgain := func(b []byte) ([]byte, error) {
		e, err := decodeEntry("key", b)
		if err != nil {
			return nil, err
		}
		return appendEntry(nil, &e), nil
	}
	return []example{
		{"node", encode(node), rewritten[Node]},
		{"service", encode(service), rewritten[NodeService]},
		{"check", encode(check), rewritten[HealthCheck]},
		{"autopilot", encode(config), rewritten[AutopilotConfig]},
		{"entry", appendEntry(nil, entry), entryAgain},
		{"index", encodeIndex(indexRecord{1 << 40, true}), again(decodeIndex, encodeIndex)},
		{"graves", encodeGraveStats(graveStats{1, 1 << 60}), again(decodeGraveStats, encodeGraveStats)},
		{"coordinate", encode(place), rewritten[Coordinate]},
		{"count", encodeCount(1000), again(decodeCount, encodeCount)},
	}
}

func TestRecordsSurviveTheirCodec(t *testing.T) {
	t.Parallel()
	for _, r := range records() {
		got, err := r.decode(r.bytes)
		require.NoError(t, err, r.name)
		require.Equal(t, r.bytes, got, r.name)
		_, err = r.decode(append([]byte{codecVersion + 1}, r.bytes[1:]...))
		require.ErrorIs(t, err, ErrVersion, r.name)
		_, err = r.decode(nil)
		require.ErrorIs(t, err, ErrCorrupt, r.name)
		if r.name == "entry" {
			continue // its value ends where the record does
		}
		got, err = r.decode(append(r.bytes[:len(r.bytes):len(r.bytes)], "fields of later"...))
		require.NoError(t, err, r.name)
		require.Equal(t, r.bytes, got, r.name)
		for n := range r.bytes {
			if got, err := r.decode(r.bytes[:n]); err == nil {
				// The first byte is the number of the youngest field.
				require.Equal(t, r.bytes[1:n], got[1:], "%s cut to %d is not the record of an older release", r.name, n)
			} else {
				require.ErrorIs(t, err, ErrCorrupt, "%s cut to %d", r.name, n)
			}
		}
	}
}

// younger is a record that got a field later.
type younger struct {
	Old, New string
	RaftIndex
}

func (y *younger) Fields(c *field.Coder) {
	c.String(&y.Old)
	c.Since(sinceParts)
	c.String(&y.New)
}

// A release does not read a record with a field that it does not know: it would write it again without that.
func TestRecordsNeedTheirRelease(t *testing.T) {
	t.Parallel()
	require.Equal(t, byte(codecVersion), encode(&younger{Old: "a"})[0])
	b := encode(&younger{New: "b"})
	require.Equal(t, byte(sinceParts), b[0])
	got, err := decode[younger](b)
	require.NoError(t, err)
	require.Equal(t, "b", got.New)
	b[0] = NewestCommand() + 1
	_, err = decode[younger](b)
	require.ErrorIs(t, err, ErrVersion)
}

func TestNilAndEmptyAreToldApart(t *testing.T) {
	t.Parallel()
	for _, meta := range []map[string]string{nil, {}} {
		n, err := decode[Node](encode(&Node{Meta: meta}))
		require.NoError(t, err)
		require.Equal(t, meta, n.Meta)
	}
}

// FuzzRecords: decoders refuse any input or return a record, which can be written and read again.
func FuzzRecords(f *testing.F) {
	for i, r := range records() {
		f.Add(byte(i), r.bytes)
	}
	kinds := records()
	f.Fuzz(func(t *testing.T, kind byte, b []byte) {
		r := kinds[int(kind)%len(kinds)]
		first, err := r.decode(b)
		if err != nil {
			return
		}
		second, err := r.decode(first)
		require.NoError(t, err)
		require.Equal(t, first, second)
		body(b)
	})
}

func TestKeyPartsKeepOrderAndComeBack(t *testing.T) {
	t.Parallel()
	name := rapid.StringOfN(rapid.RuneFrom([]rune{0, 1, 2, 'a', 0xff}), 0, 5, -1)
	rapid.Check(t, func(t *rapid.T) {
		a, b := name.Draw(t, "a"), name.Draw(t, "b")
		require.Equal(t, a < b, esc(a) < esc(b))
		part, rest, ok := cut(esc(a) + b)
		require.True(t, ok)
		require.Equal(t, a, unesc(part))
		require.Equal(t, b, rest)
	})
	_, _, ok := cut("ab\x00")
	require.False(t, ok)
}
