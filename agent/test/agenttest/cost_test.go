package agenttest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// caller is who makes the requests, with the most that one of them may cost.
type caller struct {
	name, secret string
	most         cost
	// more are the requests and commands that may cost more, by a regular expression. A zero stays as in most.
	more map[string]cost
}

// A caller without the permission for a table reads none of it: the smallest has 300 rows.
var little = cost{read: 100, applied: 100, stored: 24 << 10, memory: 2 << 20}

const (
	// The index of a list of keys is found in one range of the zone map, and a stream reads its list twice.
	keyLists = `^GET /v1/(kv/\?|stream\?)`
	// Each of 128 operations takes a few steps before it seeks past a hidden tree.
	transactions = `^PUT /v1/txn`
	// These read one table before they know whom they answer. All callers share that evaluation.
	sharedLookups = `^GET /v1/connect/intentions/\$|^POST /v1/acl/login`
	// The fingerprints of the tokens are this command's credentials.
	tokenUses = `UseTokens`
)

var callers = []caller{
	{"no token", catalog.AnonymousSecret, little, map[string]cost{
		keyLists:      {read: 1200},
		transactions:  {read: 2500},
		sharedLookups: {read: manyRecords + 100},
		tokenUses:     {applied: 5 * catalog.MaxTokenUses},
	}},
	{"a narrow token", "$narrow", little, map[string]cost{
		keyLists:  {read: 1200},
		tokenUses: {applied: 5 * catalog.MaxTokenUses},
		// A transaction that writes reads at most twice its limit of 8 MiB, and hidden keys count there.
		transactions: {read: 40_000, applied: 40_000, memory: 16 << 20},
		// Lists of the catalog are evaluated once for all tokens that may see a part, and are filtered for each.
		sharedLookups + `|/v1/(catalog|health|session|query|config|connect|internal|coordinate|agent/connect)`: {
			read: 20 * manyRecords, memory: 4 << 20},
		// The history has no index by name.
		`/v1/history|^POST /v1/stream|at=`: {read: 25_000, memory: 4 << 20},
		// An undo scans the later records of entries and ACLs.
		`Undo|/v1/history/undo`: {applied: 7 * manyRecords},
		// The deletion of a tree visits all locks.
		`KVWrite`: {applied: manyRecords + heldKeys + 100},
	}},
	// The state has about 30,000 rows. No command visits them much more than once.
	{"a management token", RootToken,
		cost{read: 45_000, applied: 45_000, stored: historyBudget, memory: 4 * historyBudget},
		map[string]cost{
			// A list that blocks, or that has changes, is not sent in pages.
			`^GET /v1/(kv/\?recurse&(since|index)|stream\?)`: {memory: 24 * historyBudget},
			// The release of a lock rewrites its value. Unlike the store of -dev, that on a disk spills a large batch.
			`DestroySession|Deregister|/session/destroy`: {stored: heldKeys*largeValue + historyBudget,
				memory: 6 * historyBudget},
			// With -dev, the log and the new state are in memory.
			`^PUT /v1/snapshot`: {stored: 14 * historyBudget, memory: 36 * historyBudget},
		}},
}

// bound is the most that a request or a command may cost.
func (c *caller) bound(what string) cost {
	b := c.most
	for pattern, m := range c.more {
		if regexp.MustCompile(pattern).MatchString(what) {
			b = cost{read: max(b.read, m.read), applied: max(b.applied, m.applied), stored: max(b.stored, m.stored),
				memory: max(b.memory, m.memory)}
		}
	}
	return b
}

// check measures a request or a command. With -v, the test prints each cost.
func (s *largeState) check(c *caller, what string, work func()) {
	s.w.Helper()
	what = fmt.Sprintf("%.90s", strings.Join(strings.Fields(what), " "))
	most := c.bound(what)
	used := s.meter.measure(most.memory/2, work)
	if used.read > most.read || used.applied > most.applied || used.stored > most.stored || used.memory > most.memory {
		s.w.Errorf("%s: %v, but at most %v", what, used, most)
	} else if testing.Verbose() {
		s.w.Logf("%s: %v", what, used)
	}
}

// applyCommands applies each command to the same state, because it commits none. The servers' own commands count as
// those of the management token.
func (s *largeState) applyCommands(c *caller, secret string) {
	commands, kinds := s.costlyCommands(), map[reflect.Type]bool{reflect.TypeFor[*catalog.Guarded](): true}
	index, err := strconv.ParseUint(s.Must("GET", "/v1/kv/?keys&separator=/", "").Index(), 10, 64)
	require.NoError(s.w, err)
	synctest.Wait()
	for _, cmd := range commands {
		what := fmt.Sprintf("%T", cmd)
		if kinds[reflect.TypeOf(cmd)] = true; secret != RootToken {
			cmd = &catalog.Guarded{Client: catalog.Client{Token: catalog.Fingerprint(secret), Datacenter: "dc1"},
				Time: time.Now(), Command: cmd}
		}
		var result catalog.Result
		s.check(c, what, func() {
			batch := s.meter.NewBatch()
			defer batch.Close()
			result, _, err = catalog.ApplyFrom(batch, index+1000, catalog.Origin{Time: time.Now()}, cmd, nil)
			require.NoError(s.w, err, what)
		})
		if _, needsLogin := cmd.(*catalog.Logout); secret == RootToken && !needsLogin {
			assert.True(s.w, result.OK, "%s has no effect: %s", what, result.Err)
		}
	}
	for _, cmd := range catalog.Commands() {
		assert.True(s.w, kinds[reflect.TypeOf(cmd)], "add %T to costlyCommands", cmd)
	}
}

func (s *largeState) callRoutes(c *caller, secret string) {
	for _, call := range costlyCalls {
		if call.before != "" {
			s.manage(call.before)
		}
		s.values["now"] = time.Now().UTC().Format(time.RFC3339Nano)
		method, path, body := s.parts(call.request)
		synctest.Wait()
		status := 0
		s.check(c, call.request, func() {
			status = s.send(secret, method, path, body)
			synctest.Wait()
		})
		if secret == RootToken {
			assert.Equal(s.w, cmp.Or(call.status, http.StatusOK), status, "%.90s", call.request)
		}
	}
}

// send makes a request, and discards the response. It reads a stream for a second. Headers are pairs of a name and a
// value.
func (s *largeState) send(secret, method, path, body string, headers ...string) (status int) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.URL(path), strings.NewReader(body))
	require.NoError(s.w, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}
	req.Header.Add("X-Consul-Token", secret)
	resp, err := s.HTTP.Do(req)
	require.NoError(s.w, err)
	defer resp.Body.Close()
	if strings.Contains(path, "/stream") || strings.HasSuffix(path, "/monitor") {
		defer time.AfterFunc(time.Second, cancel).Stop()
	}
	if _, err := io.Copy(s.meter, resp.Body); ctx.Err() == nil {
		require.NoError(s.w, err, path)
	}
	return resp.StatusCode
}

// route is a row of the reference.
type route struct {
	name   string   // such as "GET /v1/kv/{key}"
	params []string // besides those of all routes
	calls  []costlyCall
}

var routeArgument = regexp.MustCompile(`\{.*\}`)

// allRoutes returns the routes of the reference with their costlyCalls, and the calls of no route.
func allRoutes(t require.TestingT) (routes []route, left []costlyCall) {
	page, err := os.ReadFile("../../../docs/api.md")
	require.NoError(t, err)
	rows := regexp.MustCompile("(?m)^\\| `([A-Z]+ /v1/.*?)` \\|.*?\\|(.*?)\\|").FindAllStringSubmatch(string(page), -1)
	for _, row := range rows {
		routes = append(routes, route{name: row[1], params: strings.Fields(strings.ReplaceAll(row[2], "`", ""))})
	}
	require.NotEmpty(t, routes)
	// A call counts for the route that has the most of its path, as /v1/acl/token/self has.
	slices.SortStableFunc(routes, func(a, b route) int {
		return len(routeArgument.ReplaceAllString(b.name, "")) - len(routeArgument.ReplaceAllString(a.name, ""))
	})
	left = slices.Clone(costlyCalls)
	for i, r := range routes {
		pattern := regexp.MustCompile(`^` + routeArgument.ReplaceAllString(r.name, `[^? ]*`) + `($|[? ])`)
		left = slices.DeleteFunc(left, func(c costlyCall) bool {
			matches := pattern.MatchString(c.request)
			if matches {
				routes[i].calls = append(routes[i].calls, c)
			}
			return matches
		})
	}
	return routes, left
}

func TestEveryRouteHasACostlyCall(t *testing.T) {
	t.Parallel()
	routes, left := allRoutes(t)
	for _, r := range routes {
		assert.NotEmpty(t, r.calls, "add a call of %s to costlyCalls, or to Costly in routecalls.All", r.name)
	}
	assert.Empty(t, left)
	t.Logf("%d routes, %d calls, %d kinds of commands", len(routes), len(costlyCalls), len(catalog.Commands()))
}
