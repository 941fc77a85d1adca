//go:build system

package agenttest

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Each subject has so many parts at first, and then estateGrowth times as many.
const fewParts = 80

// eachPart is written for each part, with # for its number.
var eachPart = []namedRequest{
	{"", `PUT /v1/catalog/register {"Node":"home","SkipNodeUpdate":true,"Service":{"ID":"many#","Service":"many","Port":80,
		"Connect":{"Native":true}},"Check":{"CheckID":"many#","ServiceID":"many#","Status":"passing"}}`},
	{"", `PUT /v1/agent/service/register {"ID":"local#","Name":"local","Port":80,"Check":{"TTL":"24h","Status":"passing"}}`},
	{"", `PUT /v1/session/create {"Node":"home","NodeChecks":["many#"]}`},
	{"", `PUT /v1/kv/held/#?acquire=$session`},
	{"", `PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"role","BindName":"role#"}`},
}

// longSubjects have their «part» once for each number. All requests are then made with the token.
var longSubjects = []string{
	`PUT /v1/acl/policy/$policy {"Name":"web","Rules":"«key \"#\" { policy = \"deny\" }\n»"}`,
	`PUT /v1/acl/role/$role {"Name":"web","Policies":[{"Name":"web"}],"ServiceIdentities":[«{"ServiceName":"r#"},»]}`,
	`PUT /v1/config {"Kind":"terminating-gateway","Name":"exit","Services":[{"Name":"legacy"},«{"Name":"t#"},»]}`,
	`PUT /v1/config {"Kind":"service-intentions","Name":"db","Sources":[«{"Name":"s#","Action":"allow"},»]}`,
	`PUT /v1/acl/token {"Policies":[{"Name":"global-management"},{"Name":"web"}]}`,
}

const (
	newCheck        = `PUT /v1/catalog/register {"Node":"home","SkipNodeUpdate":true,"Check":{"CheckID":"one","ServiceID":"one"}}`
	lostCheck       = `PUT /v1/catalog/deregister {"Node":"home","CheckID":"one"}`
	newSession      = `PUT /v1/session/create {"Node":"home","NodeChecks":["host"]}`
	newLocalService = `PUT /v1/agent/service/register {"ID":"one","Name":"local","Port":80,"Check":{"TTL":"24h"}}`
)

// smallRequests are about one part of a subject.
var smallRequests = []string{
	registration("home", `{"ID":"one","Service":"many","Port":81}`),
	newCheck,
	lostCheck,
	`PUT /v1/catalog/deregister {"Node":"home","ServiceID":"one"}`,
	newSession,
	`PUT /v1/session/renew/$session`,
	`PUT /v1/kv/held/one?acquire=$session`,
	`PUT /v1/kv/held/one?release=$session`,
	`DELETE /v1/kv/held/one`,
	newLocalService,
	`PUT /v1/agent/check/pass/service:one`,
	`PUT /v1/agent/check/warn/service:one`,
	`GET /v1/agent/service/one`,
	`GET /v1/agent/health/service/id/local0`,
	`PUT /v1/agent/service/maintenance/one?enable=true`,
	`PUT /v1/agent/service/deregister/one`,
}

// wholeRequests are about all parts of a subject.
var wholeRequests = []string{
	"GET /v1/agent/health/service/name/local",
	"GET /v1/health/service/many",
	"GET /v1/health/connect/many",
	"GET /v1/internal/ui/service-topology/many?kind=",
	"PUT /v1/agent/maintenance?enable=true",
	"PUT /v1/agent/maintenance?enable=false",
	"PUT /v1/agent/reload",
}

// TestGrowthOfOneRecord measures every read and every kind of command at two sizes of the records that they touch: a
// node with many instances and sessions, a session with many locks, a token with many rules, an agent with many services,
// and entries with many services. No work may grow faster than the record, and that of smallRequests may not grow.
//
// Allocated bytes stand for the work that touches no rows, so the test does not run in parallel.
func TestGrowthOfOneRecord(t *testing.T) {
	var few, many []effort
	Run(t, func(w *World) { few = newWideEstate(w, fewParts).efforts() })
	Run(t, func(w *World) { many = newWideEstate(w, fewParts*estateGrowth).efforts() })
	for i, small := range few {
		large, factor := many[i], estateGrowth+2 // names get longer, and lists are sorted
		if small.flat {
			factor = 1
		}
		what := fmt.Sprintf("%.100s: %d rows and %d KiB, and then %d and %d", strings.Join(strings.Fields(small.name), " "),
			small.rows, small.allocated>>10, large.rows, large.allocated>>10)
		grows := large.rows > factor*small.rows+spareRows || large.allocated > factor*small.allocated+spareAllocation
		if assert.Equal(t, recordExceptions[small.name] != "", grows, what) && testing.Verbose() {
			t.Log(what)
		}
	}
}

const noSessionIndex = "No index has the sessions of a check, so a check that is lost reads those of its node."

// recordExceptions has the work that grows faster, with the reasons.
var recordExceptions = map[string]string{
	newCheck: noSessionIndex, lostCheck: noSessionIndex, newLocalService: noSessionIndex,
	newSession: "The leader then scans the sessions for their TTLs, with pauses that grow with their number.",
	"GET /v1/agent/connect/state/proxy-mesh-gateway": "It looks up each service, and each lookup parses the entry " +
		"of the terminating gateway.",
}

const spareAllocation = 24 << 10

// effort is the least that some work has cost in growthRounds.
type effort struct {
	name            string
	flat            bool // it may not grow
	rows, allocated int
}

func newWideEstate(w *World, parts int) *estate {
	e := newEstate(w, 2)
	e.values["busy"], e.values["holder"] = "home", e.values["session"]
	e.manage(`PUT /v1/config {"Kind":"history"}`)
	e.manage(`PUT /v1/config {"Kind":"service-defaults","Name":"web","Protocol":"tcp"}`)
	e.manage(`PUT /v1/config {"Kind":"service-defaults","Name":"undone"}`)
	e.values["early"] = fmt.Sprint(e.lastRecord("kind=entry").Index)
	for i := range parts {
		e.add(eachPart, i)
	}
	e.values["before"] = fmt.Sprint(e.lastRecord("kind=key").Index)
	e.setKeys("large/", fewParts, 1, 'a')
	for _, request := range longSubjects {
		e.manage(repeatedPart.ReplaceAllStringFunc(request, func(part string) (all string) {
			for i := range parts {
				all += strings.ReplaceAll(strings.Trim(part, "«»"), "#", strconv.Itoa(i))
			}
			return strings.TrimSuffix(all, ",")
		}))
	}
	e.Token = e.values["secret"]
	time.Sleep(10 * time.Second) // The agent syncs.
	return e
}

func (e *estate) efforts() (least []effort) {
	for round := range growthRounds {
		time.Sleep(130 * time.Millisecond) // The server's periodic tasks meet other work.
		next := 0
		e.workOnSubjects(func(name string, flat bool, work func()) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			c := e.meter.countRows(work)
			runtime.ReadMemStats(&after)
			now := effort{name, flat, c.read + c.applied + c.skipped, int(after.TotalAlloc - before.TotalAlloc)}
			if round == 0 {
				least = append(least, now)
			}
			l := &least[next]
			l.rows, l.allocated, next = min(l.rows, now.rows), min(l.allocated, now.allocated), next+1
		})
	}
	return least
}

func (e *estate) workOnSubjects(measure func(name string, flat bool, work func())) {
	for _, request := range smallRequests {
		measure(request, true, func() { e.write(request) })
	}
	for _, request := range wholeRequests {
		measure(request, false, func() { e.write(request) })
	}
	for _, c := range growthCases() {
		tearDown := e.prepare(c)
		e.write(outdatingWrites...)
		measure(c.name, false, func() { e.begin(c).stop() })
		tearDown()
	}
	for _, cmd := range e.costlyCommands() {
		measure(fmt.Sprintf("%T", cmd), false, func() {
			batch := e.meter.NewBatch()
			defer batch.Close()
			result, _, err := catalog.ApplyFrom(batch, 1<<30, catalog.Origin{Time: time.Now()}, cmd, nil)
			require.NoError(e.w, err)
			_, needsLogin := cmd.(*catalog.Logout)
			assert.True(e.w, result.OK || needsLogin, "%T has no effect: %s", cmd, result.Err)
		})
	}
}
