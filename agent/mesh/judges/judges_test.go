// Package judges asks all places that decide whether a service may call another one, and compares their answers: the
// built-in proxy and a real Envoy, each as a sidecar and as a terminating gateway, and the endpoint that programs
// without a proxy ask. An oracle says what nobody may allow.
//
//	go test -tags system ./agent/mesh/judges -v -timeout=1h -seed=7 -laws=2000
package judges

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"concord/agent/api/endpoint"
	"concord/agent/api/http"
	"concord/agent/mesh/sidecar"
	"concord/agent/mesh/state"
	"concord/internal/prng"
	"concord/internal/test/need"
)

var (
	seed = flag.Uint64("seed", 1, "what is drawn")
	laws = flag.Int("laws", 20, "how many sets of entries are drawn")
	each = flag.Int("requests", 40, "how many requests are judged by each set of entries")

	gateways = flag.Int("gateways", 5, "terminating gateways and named ports judge by one in so many sets of entries")
)

// bench is where the proxies of one law sit.
type bench struct {
	*law
	agent   *agent
	state   *state.Proxy
	places  map[string]string // by judge
	proxies []*sidecar.Proxy
}

func (b *bench) stop() {
	for _, p := range b.proxies {
		p.Stop(0)
	}
}

// hall has the processes that all cases need.
type hall struct {
	*court
	signer
	dir, app string
	port     int      // the named one of the service
	envoy    *process // nil: there is none
	opened   int
	// authorities is the file with those that the machine trusts.
	authorities string
}

func newHall(t testing.TB) *hall {
	dir, err := os.MkdirTemp("", "judges") // sockets need short paths
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	h := &hall{court: newCourt(t), signer: signer{t: t}, dir: dir, app: filepath.Join(dir, "app")}
	serve(t, "unix", h.app)
	h.port = serve(t, "tcp", "127.0.0.1:0").(*net.TCPAddr).Port
	if need.Optional(t, "envoy") != "" {
		h.envoy = &process{t: t, dir: dir, app: h.app, port: h.port}
	}
	return h
}

// open has the proxies serve laws. Those that a server refuses are left out.
func (h *hall) open(all ...*law) (list []*bench, err error) {
	var listeners, clusters []proto.Message
	for _, l := range all {
		b := &bench{law: copied(l), places: map[string]string{}}
		if b.agent, b.state, err = h.enact(b.law); err != nil {
			continue
		}
		h.opened++
		b.state.Authorities = h.authorities
		place := func(judge string) string {
			b.places[judge] = filepath.Join(h.dir, fmt.Sprint(h.opened, "-", len(b.places)))
			return b.places[judge]
		}
		roles := map[string]*state.Proxy{"": b.state}
		if b.Gateways {
			roles[" as a gateway"] = asGateway(b.state, h.app)
		}
		if b.Port {
			roles[namedRole] = withPort(b.state, h.port)
		}
		for role, s := range roles {
			p, err := builtIn(s, place("proxy"+role), h.app)
			if err != nil {
				return list, err
			}
			b.proxies = append(b.proxies, p)
			if h.envoy == nil {
				continue
			}
			one, more, err := public(s, fmt.Sprint("law", h.opened, role), place("envoy"+role))
			if err != nil {
				return list, err
			}
			if listeners = append(listeners, one); role == "" {
				clusters = append(clusters, more...)
			}
		}
		list = append(list, b)
	}
	if h.envoy == nil || len(list) == 0 {
		return list, nil
	}
	h.envoy.listen(listeners, clusters)
	for _, b := range list {
		for _, at := range b.places {
			if err := h.envoy.ready(at); err != nil {
				return list, fmt.Errorf("%w\n%s", err, describe(b.law))
			}
		}
	}
	return list, nil
}

// judge asks the proxies about a request. The error says what is wrong with their answers.
func (h *hall) judge(b *bench, r *request, lines map[string]*line) error {
	who, answers, allowed, unread := h.callers[r.Caller], map[string]string{}, map[string]bool{}, false
	for judge, at := range b.places {
		l := lines[judge+r.Caller]
		if l == nil {
			l = &line{at: at, tls: who.config}
			if strings.HasSuffix(judge, namedRole) {
				l.tls = who.config.Clone()
				l.tls.NextProtos = state.PortProtocols("admin")
			}
			lines[judge+r.Caller] = l
		}
		answer := l.ask(r.text(h.sign))
		answers[judge] = answer
		unread = unread || strings.HasPrefix(answer, "400") // it is no request at all for that proxy
		first, ok := strings.CutPrefix(answer, reached)
		if allowed[judge] = ok; !ok {
			denied := func(one reading) bool { return !b.permits(who, &one) }
			if r.plain() && !slices.ContainsFunc(r.readings(r.Target), denied) {
				return fmt.Errorf("%s refuses it: %s", judge, answer)
			}
			continue
		}
		got := strings.Fields(first)[1]
		for _, one := range r.readings(got) {
			if !b.permits(who, &one) {
				return fmt.Errorf("%s lets %s through, which some services take for %s", judge, got, one.path)
			}
		}
	}
	for _, one := range allowed {
		if one != allowed["proxy"] && !unread {
			return fmt.Errorf("they disagree: %v", answers)
		}
	}
	return nil
}

// authorize asks the endpoint about all callers. It can only decide about connections.
func (h *hall) authorize(b *bench) error {
	policy := map[bool]string{true: "allow", false: "deny"}[b.Open]
	s := httpapi.New(httpapi.Config{Config: endpoint.Config{Datacenter: "dc1", Connect: true, IntentionPolicy: policy, DisableCache: true}},
		front{a: b.agent}, hclog.NewNullLogger())
	tcp := *b.law
	tcp.Protocol = "tcp"
	for name, who := range h.callers {
		body, _ := json.Marshal(object{"Target": "api", "ClientCertURI": who.uri, "ClientCertSerial": "1"})
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/agent/connect/authorize", strings.NewReader(string(body))))
		var answer struct {
			Authorized bool
			Reason     string
		}
		if w.Code == http.StatusOK {
			if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
				return err
			}
		}
		want := who.peer == "" && tcp.permits(who, &reading{request: &request{}}) // it knows no peers
		if answer.Authorized != want {
			return fmt.Errorf("the endpoint says about %s: %s", name, w.Body)
		}
	}
	return nil
}

// again judges a single request with proxies of its own.
func (h *hall) again(c conflict) error {
	list, err := h.open(c.Law)
	if err != nil || len(list) == 0 {
		return err
	}
	defer list[0].stop()
	if c.Request.Method == "" || c.Request.Target == "" || h.callers[c.Request.Caller] == nil {
		return nil
	}
	lines := map[string]*line{}
	defer hangUp(lines)
	return h.judge(list[0], c.Request, lines)
}

func hangUp(lines map[string]*line) {
	for _, l := range lines {
		l.close()
	}
}

func TestJudges(t *testing.T) {
	t.Parallel()
	h := newHall(t)
	d, asked, begun := drawer{prng.New(*seed)}, 0, time.Now()
	report := func(c conflict, err error) {
		c, why := shrink(t, c, h.again)
		t.Errorf("seed %d: %v\n%v\n%s", *seed, err, why, describe(c))
	}
	const batch = 20
	for done := 0; done < *laws && !t.Failed(); done += batch {
		drawn := some(d, batch, batch, d.law)
		for i, l := range drawn {
			l.Gateways = i%max(1, *gateways) == 0
			l.Port = (i+1)%max(1, *gateways) == 0
		}
		list, err := h.open(drawn...)
		if err != nil {
			t.Errorf("seed %d: %v", *seed, err)
		}
		for _, b := range list {
			if err := h.authorize(b); err != nil {
				t.Errorf("seed %d: %v\n%s", *seed, err, describe(b.law))
			}
			lines := map[string]*line{}
			for range *each {
				r := d.request(b.law)
				asked++
				if err := h.judge(b, r, lines); err != nil {
					report(conflict{b.law, r}, err)
					break
				}
			}
			hangUp(lines)
			b.stop()
			if t.Failed() {
				break
			}
		}
	}
	t.Logf("%d requests judged in %v", asked, time.Since(begun).Round(time.Millisecond))
}
