package userevent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog"
	"concord/internal/test/cost"
)

const id = "640509ed-6366-6b0e-57af-313422e55e6f"

// Events come from strangers, and each node's loop checks their filters. Filters that are large, or grow by
// repetitions, are refused before they cost anything.
func TestCostOfFilters(t *testing.T) {
	for _, filter := range []string{strings.Repeat("(a|b)*", 100_000), strings.Repeat("[a-z]", 100) + "{1000}", "(" + strings.Repeat("ab?", 150) + "){1000}", "(((a{10}){10}){10})b{1000}"} {
		checkCost(t, &Event{ID: id, Name: "a", NodeFilter: filter, ServiceFilter: filter, TagFilter: filter})
		require.ErrorContains(t, (&Event{ID: id, Name: "a", NodeFilter: filter}).Validate(), "Invalid node filter: it is too complex")
	}
	require.NoError(t, (&Event{ID: id, Name: "a", NodeFilter: `^(web|db)-[0-9]{1,3}\.(east|west)$`}).Validate())
}

var manyServices = func() (out []catalog.NodeService) {
	for i := range 200 {
		out = append(out, catalog.NodeService{Service: fmt.Sprint("service-", i), Tags: []string{"a", "b"}})
	}
	return out
}()

func checkCost(t testing.TB, e *Event) {
	t.Helper()
	cost.Below(t, func() {
		_ = e.Validate()
		e.Concerns("node-1", manyServices)
		e.Index()
	})
}

// Any event that a member makes up costs little, and has an index that clients can wait for.
func FuzzEvent(f *testing.F) {
	f.Add(id, "name", "node", "service", "tag")
	f.Add("", "name", "(a{10}){100}", "[^a]*?", "(")
	f.Fuzz(func(t *testing.T, id, name, node, service, tag string) {
		e := &Event{ID: id, Name: name, NodeFilter: node, ServiceFilter: service, TagFilter: tag}
		checkCost(t, e)
		require.NotZero(t, e.Index())
	})
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for want, e := range map[string]Event{
		"User event missing name":                                              {},
		"Cannot provide tag filter without service filter":                     {Name: "a", TagFilter: "x"},
		"Invalid node filter: error parsing regexp: missing closing ): `(`":    {Name: "a", NodeFilter: "("},
		"Invalid service filter: error parsing regexp: missing closing ): `(`": {Name: "a", ServiceFilter: "("},
		"Invalid tag filter: error parsing regexp: missing closing ): `(`":     {Name: "a", ServiceFilter: "a", TagFilter: "("},
	} {
		err := e.Validate()
		require.EqualError(t, err, want)
		require.ErrorIs(t, err, ErrInvalid)
	}
	require.NoError(t, (&Event{ID: id, Name: "a", NodeFilter: "^n", ServiceFilter: "s", TagFilter: "t"}).Validate())
	for _, bad := range []string{"", "x", "640509ed63666b0e57af313422e55e6f", "640509ed-6366-6b0e-57af-313422e55e6g"} {
		require.EqualError(t, (&Event{ID: bad, Name: "a"}).Validate(), "User event without a UUID")
	}
}

func TestConcerns(t *testing.T) {
	t.Parallel()
	services := []catalog.NodeService{{Service: "web", Tags: []string{"v1", "blue"}}, {ID: "sql7", Service: "db"}}
	for _, c := range []struct {
		e    Event
		want bool
	}{
		{Event{}, true},
		{Event{Version: MaxVersion}, true},
		{Event{Version: MaxVersion + 1}, false},
		{Event{NodeFilter: "^node-[12]$"}, true},
		{Event{NodeFilter: "^ode"}, false},
		{Event{NodeFilter: "("}, false},
		{Event{ServiceFilter: "we"}, true},
		{Event{ServiceFilter: "^e"}, false},
		{Event{ServiceFilter: "^sql7$"}, true}, // an ID, as in Consul
		{Event{ServiceFilter: "web", TagFilter: "^blue$"}, true},
		{Event{ServiceFilter: "db", TagFilter: "blue"}, false},
		{Event{ServiceFilter: "d.|web", TagFilter: "blue"}, true},
		{Event{NodeFilter: "x", ServiceFilter: "web"}, false},
	} {
		require.Equal(t, c.want, c.e.Concerns("node-1", services), "%+v", c.e)
	}
	require.False(t, (&Event{ServiceFilter: ".*"}).Concerns("node-1", nil))
}

func TestIndex(t *testing.T) {
	t.Parallel()
	// As Consul 1.8 shows it.
	require.EqualValues(t, 3722850547733312865, (&Event{ID: "640509ed-6366-6b0e-57af-313422e55e6f"}).Index())
	require.EqualValues(t, 1, (&Event{ID: "640509ed"}).Index())
	require.EqualValues(t, 1, (&Event{ID: "640509ed-6366-6b0e-640509ed-63666b0e"}).Index())
	require.EqualValues(t, 1, (&Event{ID: "640509ed-6366-6b0e-6405-09ed63666b0e"}).Index(), "its halves are the same")
}

// The ring has the last events, in order.
func TestRing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 3*Kept).Draw(t, "events")
		var r Ring
		for i := range n {
			r.Add(Event{Name: fmt.Sprint(i)})
		}
		got := r.List()
		require.Len(t, got, min(n, Kept))
		for i, e := range got {
			require.Equal(t, fmt.Sprint(n-len(got)+i), e.Name)
		}
	})
}

// The memory recognizes the last events, and is bounded.
func TestSeen(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var s Seen
		var news []string // oracle
		for range rapid.IntRange(0, 3*Kept).Draw(t, "events") {
			id := fmt.Sprint(rapid.IntRange(0, 2*Kept).Draw(t, "id"))
			known := slices.Contains(news[max(0, len(news)-Kept):], id)
			require.Equal(t, !known, s.Add(id))
			if !known {
				news = append(news, id)
			}
			require.LessOrEqual(t, len(s.ids), Kept)
		}
	})
}
