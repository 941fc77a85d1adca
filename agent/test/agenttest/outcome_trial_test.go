package agenttest

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"

	"concord/agent/wire"
)

// trial is one generated request under one fault. As soon as the request has an effect or a response, another client
// overwrites its subject. From then on nothing may change: that would be a second application, or a late one.
type trial struct {
	*stage
	generator *requestGenerator
	fault     requestFault
	// faultAt is the step before which the fault begins, counted from 1; 0: before the HTTP request.
	faultAt int

	mu         sync.Mutex
	steps      []*wire.Request  // that the handler has made of the servers
	procedures []wire.Procedure // that any agent has called meanwhile
	endFault   func()           // nil: the fault has not begun

	response Response
	effect   []string // what had changed before the later write
	growth   int      // how many rows that added
	late     []string // what changed after the later write
}

func (t *trial) String() string {
	return fmt.Sprintf("%.80q at %s, with %s at step %d of %d: %d %.200q", t.generator.request, t.fault.front,
		t.fault.name, t.faultAt, len(t.steps), t.response.Status, t.response.Body)
}

// trialUserAgent tells the steps of the generated request from all other requests.
const trialUserAgent = "trial"

func (t *trial) observe(req *wire.Request) {
	// Only a client agent asks for its primary, and the steps must have the same numbers at every agent.
	_, asksForPrimary := req.Procedure.(*wire.ReplicationStatus)
	isStep := req.Origin.UserAgent == trialUserAgent && !asksForPrimary
	t.mu.Lock()
	if req.Procedure != nil {
		t.procedures = append(t.procedures, req.Procedure)
	}
	if isStep {
		t.steps = append(t.steps, req)
	}
	due := isStep && len(t.steps) == t.faultAt
	t.mu.Unlock()
	if due {
		t.beginFault()
	}
}

func (t *trial) beginFault() {
	end := sync.OnceFunc(t.fault.begin(t.stage))
	time.AfterFunc(t.fault.lasts, end)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endFault = end
}

// prepare makes the state in which the request has an effect.
func (t *trial) prepare() {
	g := t.generator
	t.chooseRoles(t.fault.front)
	// The caller's token is created last, so that it is newer than a backup.
	t.witness.Try("DELETE", "/v1/acl/token/"+callerAccessor, "")
	if g.before != "" {
		t.values.Keep(t.manage(g.before))
	}
	if g.prepare != nil {
		g.prepare(t.stage)
	}
	t.manage(fmt.Sprintf(`PUT /v1/acl/token {"AccessorID":%q,"SecretID":%q,"Policies":[{"Name":"global-management"}]}`,
		callerAccessor, callerSecret))
	t.overwrite()
	// A first attempt arrives only if the front agent has a connection, and knows the server's clock.
	t.w.await("a write at the front agent", func() bool { return t.front.Try("DELETE", "/v1/kv/none", "").OK() })
}

func (t *trial) overwrite() {
	if t.generator.opposite != "" {
		t.manage(t.generator.opposite)
	}
	t.awaitEffect()
}

func (t *trial) awaitEffect() { time.Sleep(cmp.Or(t.generator.lag, 20*time.Millisecond)) }

// send begins the request. The channel is closed when it has its response.
func (t *trial) send() <-chan struct{} {
	method, path, body := t.expand(t.generator.request)
	if t.faultAt == 0 && t.fault.begin != nil {
		t.beginFault()
	}
	responded := make(chan struct{})
	t.trial.Store(t)
	go func() {
		defer close(responded)
		defer t.trial.Store(nil)
		t.response = t.front.Do(patience, method, path, body, "X-Consul-Token", t.fault.secret,
			"User-Agent", trialUserAgent)
	}()
	return responded
}

// lingering is how long a leader may still begin a write that its client has given up, with a margin.
const lingering = time.Second

func (t *trial) awaitChangeOrResponse(before stageState, responded <-chan struct{}) {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		select {
		case <-responded:
			if unknownOutcome.MatchString(t.response.Body) {
				time.Sleep(lingering)
			}
			return
		case <-time.After(pause):
			if !maps.Equal(before, t.state(t.generator)) {
				return
			}
		}
	}
}

func (t *trial) run() {
	t.prepare()
	t.w.Note(t.String())
	before := t.state(t.generator)
	responded := t.send()
	t.awaitChangeOrResponse(before, responded)
	t.awaitEffect()
	after := t.state(t.generator)
	t.effect, t.growth = after.changesSince(before), len(after)-len(before)

	t.overwrite()
	overwritten := t.state(t.generator)
	<-responded
	t.mu.Lock()
	end := t.endFault
	t.mu.Unlock()
	if t.fault.begin != nil && assert.NotNil(t.w, end, "the fault has not begun: %s", t) {
		end()
	}
	if t.fault.elects {
		t.w.await("the former leader to be back", func() bool { return t.leader.Try("DELETE", "/v1/kv/none", "").OK() })
	}
	time.Sleep(min(t.fault.lasts, lingering))
	t.awaitEffect()
	t.late = t.state(t.generator).changesSince(overwritten)
}

// These are the rows of the table of failed writes in docs/guarantees.md.
var (
	notAppliedStatuses = []int{400, 403, 409, 413, 422, 429, 503}
	notAppliedTexts    = regexp.MustCompile(`(No cluster leader|No known Consul servers|No path to datacenter)$`)
	unknownOutcome     = regexp.MustCompile(`leadership lost while committing log|the write may still take effect`)
)

// check compares the response with what has happened. usual is the trial of the same generator without a fault.
func (t *trial) check(usual *trial) {
	g, r := t.generator, t.response
	assert.NotZero(t.w, r.Status, "no response: %s", t)
	if !g.bestEffort {
		assert.Empty(t.w, t.late, "applied again, or after a later write: %s", t)
	}
	assert.LessOrEqual(t.w, t.growth, max(0, usual.growth), "created its records twice: %s: %s", t, t.effect)
	switch {
	case g.changesNothing:
		assert.Empty(t.w, t.effect, "must change nothing: %s", t)
	case r.OK() && strings.TrimSpace(r.Body) != "false", strings.Contains(r.Body, "the write was applied"):
		assert.True(t.w, len(t.effect) > 0 || g.bestEffort && t.fault.elects, "acknowledged, but not applied: %s", t)
	case r.Status == http.StatusInternalServerError && unknownOutcome.MatchString(r.Body):
	case slices.Contains(notAppliedStatuses, r.Status) || notAppliedTexts.MatchString(r.Body):
		assert.Empty(t.w, t.effect, "refused, but applied: %s", t)
	case g.partly == "" || !strings.Contains(r.Body, g.partly):
		// The table promises nothing here, but a client takes a text such as "not found" for a refusal.
		assert.Empty(t.w, t.effect, "applied, but the response does not say that it may be: %s", t)
	}
}
