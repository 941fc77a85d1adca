package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"concord/agent/test/agentproc"
	"concord/cmd/sim/torture/netlab"
)

// agent is a server or client agent of a lab. Its clients run on its host, so no fault parts them from it.
type agent struct {
	*server
	lab     *lab
	host    *netlab.Host
	address netip.Addr
	config  map[string]any
	http    *http.Client
	api     target
}

// clientTimeout is how long an impatient client waits. Patroni waits 3.3 s.
const clientTimeout = 3 * time.Second

func (a *agent) data() string { return filepath.Join(a.Dir, "data") }

// set changes the configuration of the next start.
func (a *agent) set(key string, value any) *agent {
	a.config[key] = value
	return a
}

func (a *agent) joins(others ...*agent) *agent {
	addresses := []netip.Addr{}
	for _, o := range others {
		addresses = append(addresses, o.address)
	}
	return a.set("retry_join", addresses)
}

// spawn starts the process.
func (a *agent) spawn() {
	a.lab.must(agentproc.WriteJSON(a.configFile(), a.set("bind_addr", a.address).config))
	a.lab.must(a.start())
}

// boot starts the process, and waits until it serves HTTP.
func (a *agent) boot() {
	a.spawn()
	a.lab.await(a.Name+" serves HTTP", func() bool { return a.aliveMembers() > 0 })
}

// response is what an agent answered. The status is 0 if it did not in time.
type response struct {
	status int
	body   string
	index  string
	took   time.Duration
}

// seconds is how long a success took, or never.
func (r response) seconds() float64 {
	if r.status != http.StatusOK {
		return never
	}
	return r.took.Seconds()
}

// call makes a request that is not in the history.
func (a *agent) call(method, path, body string, timeout time.Duration) response {
	ctx, cancel := context.WithTimeout(a.lab.ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.url(path), strings.NewReader(body))
	if err != nil {
		panic(err) // scenarios make no bad URLs
	}
	begin := time.Now()
	resp, err := a.http.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{resp.StatusCode, strings.TrimSpace(string(text)), resp.Header.Get("X-Consul-Index"), time.Since(begin)}
}

// must makes a request that has to succeed.
func (a *agent) must(method, path, body string) response {
	r := a.call(method, path, body, 30*time.Second)
	if r.status != http.StatusOK {
		a.lab.must(fmt.Errorf("%s %s at %s: status %d: %.200s", method, path, a.Name, r.status, r.body))
	}
	return r
}

// get decodes the response to a read, and tells whether there was one.
func (a *agent) get(path string, into any) bool {
	r := a.call("GET", path, "", clientTimeout)
	return r.status == http.StatusOK && json.Unmarshal([]byte(r.body), into) == nil
}

func (a *agent) put(key, value string, timeout time.Duration) bool {
	return a.call("PUT", "/v1/kv/"+key, value, timeout).body == "true"
}

func (a *agent) writes() bool { return a.put("ready", "1", clientTimeout) }

func (a *agent) hasLeader() bool {
	var leader string
	return a.get("/v1/status/leader", &leader) && leader != ""
}

func (a *agent) aliveMembers() (alive int) {
	var members []struct{ Status int }
	a.get("/v1/agent/members", &members)
	for _, m := range members {
		if m.Status == 1 {
			alive++
		}
	}
	return alive
}

// healthOf is the status of a node's serfHealth, or "".
func (a *agent) healthOf(node *agent) string {
	var checks []struct{ CheckID, Status string }
	a.get("/v1/health/node/"+node.Name, &checks)
	for _, c := range checks {
		if c.CheckID == "serfHealth" {
			return c.Status
		}
	}
	return ""
}

// applied is the index that a server has applied, or 0.
func (a *agent) applied() uint64 {
	var self struct{ Stats map[string]map[string]string }
	a.get("/v1/agent/self", &self)
	index, _ := strconv.ParseUint(self.Stats["raft"]["applied_index"], 10, 64)
	return index
}

// offerWeb registers the service web at the agent.
func (a *agent) offerWeb(port int) {
	a.must("PUT", "/v1/agent/service/register", encode(map[string]any{"Name": "web", "Port": port}))
}

// resolvesWeb returns a condition: the agent's DNS answers with so many instances of web.
func (a *agent) resolvesWeb(instances int) func() bool {
	return func() bool {
		conn, err := a.host.Dial(a.lab.ctx, "udp", "127.0.0.1:8600")
		if err != nil {
			return false
		}
		defer conn.Close()
		question := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
		r, _, err := new(dns.Client).ExchangeWithConn(question, &dns.Conn{Conn: conn})
		return err == nil && r.Rcode != dns.RcodeServerFailure && len(r.Answer) == instances
	}
}
