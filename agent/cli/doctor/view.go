package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/internal/expiry"
	"concord/catalog/entry"
)

// API reads from one agent over HTTP.
type API interface {
	// Read returns the status, the header and the body of an answer.
	Read(ctx context.Context, path string, query url.Values) (int, http.Header, []byte, error)
}

// Paths that more than one place names.
const (
	configuration = "/v1/operator/raft/configuration"
	rateLimits    = "/v1/config/rate-limit"
	members       = "/v1/agent/members"
)

// patience is how long all answers of one agent may take.
const patience = 15 * time.Second

// view is what one agent says of itself and of its cluster.
type view struct {
	address string
	failed  string          // why the agent did not answer
	forbids bool            // it did answer, with a denial
	unsure  bool            // it did answer, and could not decide about the token
	told    string          // the name of the finding that it tells without a token
	denied  []string        // paths that the token may not read, or not in full
	known   map[string]bool // paths that were answered in full
	self    self
	reaches bool  // a server
	alone   error // why it reaches none
	leader  string
	ledPeer string // another agent of its datacenter that has a leader, while this one has none
	members []member
	raft    struct{ Servers []server }
	health  struct {
		FailureTolerance int
		Servers          []serverHealth
	}
	keys    []keyring
	machine struct {
		Disk           *struct{ Total, Free uint64 }
		CollectionTime int64
	}
	metrics metrics
	ends    expiry.Report
	limits  []entry.RateLimit
	history history
	upgrade endpoint.Upgrade
	backups endpoint.Backups

	dnsToken     string // why it finds no service
	ofLeader     leaderFindings
	handshakes   []endpoint.Handshake
	clientLimits []entry.RequestLimit
	// ahead is how far the agent's clock is ahead of the one here, to within the time that the answer took.
	ahead, within time.Duration
}

// self has what the doctor needs of /v1/agent/self.
type self struct {
	Config struct {
		NodeName, Datacenter, PrimaryDatacenter, Version string
		Server                                           bool
	}
	DebugConfig struct {
		Protection
		DevMode          bool
		AdvertiseAddrLAN string
		ClientAddrs      []string
	}
	Stats map[string]map[string]string
}

type member struct {
	Name, Addr string
	Port       uint16
	Tags       map[string]string
	Status     int
}

// The states of members in Consul's API.
const (
	alive  = 1
	failed = 4
)

func (m *member) server() bool { return m.Tags["role"] == "consul" }

// server is one of the Raft configuration.
type server struct {
	ID, Node, Address string
	Voter             bool
	Verification      *endpoint.Verification
}

// serverHealth is autopilot's opinion of a server.
type serverHealth struct {
	Name, Address, SerfStatus, LastContact, Reason string
	Leader, Healthy, Voter                         bool
	StableSince                                    time.Time
}

// keyring says how many members of a pool have each key.
type keyring struct {
	WAN                 bool
	Datacenter, Segment string
	Keys, PrimaryKeys   map[string]int
	NumNodes            int
}

type metrics struct {
	Gauges []struct {
		Name  string
		Value float64
	}
	Counters []sample
	Samples  []sample
}

type sample struct {
	Name           string
	Sum, Mean, Max float64
}

// look asks an agent for everything. Parts that it cannot tell stay empty.
func look(ctx context.Context, address string, api API) *view {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	v := &view{address: address, known: map[string]bool{}}
	var all sync.WaitGroup
	all.Go(func() { v.alone = read(ctx, api, "/v1/status/leader", &v.leader) }) // each may wait for a server
	err := read(ctx, api, "/v1/agent/self", &v.self)
	all.Wait()
	if v.reaches = v.alone == nil; err != nil {
		if wrapped := new(url.Error); errors.As(err, &wrapped) {
			err = wrapped.Err // the address is told already
		}
		v.failed, v.forbids = err.Error(), errors.Is(err, errDenied)
		v.unsure = errors.Is(err, errInternal) && v.leader == "" // this route needs a server only for the token
		if v.forbids || v.unsure {
			v.told = readBlocker(ctx, api)
		}
		return v
	}
	paths := map[string]any{members: &v.members,
		configuration: &v.raft, "/v1/operator/autopilot/health": &v.health,
		keyrings: &v.keys, "/v1/agent/metrics": &v.metrics,
		"/v1/agent/metrics/certificates": &v.ends, rateLimits: &v.limits, historyStatus: &v.history.HistoryStatus,
		requestLimits: &v.clientLimits, handshakes: &v.handshakes, backupsPath: &v.backups}
	if v.leader == "" {
		delete(paths, "/v1/operator/autopilot/health") // only a leader knows it, and the agent would wait for one
		delete(paths, rateLimits)
		delete(paths, requestLimits)
		delete(paths, historyStatus)
		delete(paths, backupsPath)
	}
	if v.self.Stats["serf_lan"]["encrypted"] != "true" {
		delete(paths, keyrings) // there is none, which would be an error in the agent's log
	}
	all.Go(func() { v.upgrade = readUpgrade(ctx, api, url.Values{}) })
	if v.leader != "" {
		all.Go(func() { v.ofLeader = askLeader(ctx, api) })
	}
	if v.servesACLs() {
		all.Go(func() { v.dnsToken = readDNSToken(ctx, api) })
	}
	var mu sync.Mutex
	for path, to := range paths {
		all.Go(func() {
			err := read(ctx, api, path, to)
			mu.Lock()
			defer mu.Unlock()
			v.known[path] = err == nil
			if errors.Is(err, errDenied) {
				v.denied = append(v.denied, path)
			}
		})
	}
	all.Wait()
	v.history.checkReach(ctx, api)
	// Last and alone, because other requests would make the time of the answer longer.
	begun := time.Now()
	if err := read(ctx, api, "/v1/agent/host", &v.machine); err == nil && v.machine.CollectionTime != 0 {
		v.within = time.Since(begun)
		v.ahead = time.Unix(0, v.machine.CollectionTime).Sub(begun.Add(v.within / 2))
	}
	return v
}

const keyrings = "/v1/operator/keyring"

var errDenied = errors.New("permission denied: pass a token with operator:read and agent:read in -token")

func read(ctx context.Context, api API, path string, to any) error {
	var query url.Values
	if path == configuration {
		query = url.Values{"stale": {""}, "verification": {""}} // as the server itself knows it, with or without a leader
	}
	err := get(ctx, api, path, query, to)
	if path == keyrings && errors.Is(err, errDenied) { // a local token may read only this datacenter's keys
		return get(ctx, api, path, url.Values{"local-only": {"true"}}, to)
	}
	return err
}

// get reads an answer that must be complete.
func get(ctx context.Context, api API, path string, query url.Values, to any) error {
	body, filtered, err := fetch(ctx, api, path, query)
	if err != nil {
		return err
	}
	if filtered {
		return errDenied
	}
	return json.Unmarshal(body, to)
}

var errNoRoute, errInternal = errors.New("status 404"), errors.New("status 500")

func fetch(ctx context.Context, api API, path string, query url.Values) (body []byte, filtered bool, err error) {
	status, header, body, err := api.Read(ctx, path, query)
	switch {
	case err != nil:
	case status == http.StatusForbidden:
		err = errDenied
	case status == http.StatusNotFound:
		err = fmt.Errorf("%w: %s", errNoRoute, strings.TrimSpace(string(body)))
	case status == http.StatusInternalServerError:
		err = fmt.Errorf("%w: %s", errInternal, strings.TrimSpace(string(body)))
	case status == http.StatusTooManyRequests && json.Valid(body): // autopilot's answer if a server is unhealthy
	case status != http.StatusOK:
		err = fmt.Errorf("status %d: %s", status, strings.TrimSpace(string(body)))
	}
	return body, header.Get("X-Consul-Results-Filtered-By-ACLs") == "true", err
}

func (v *view) name() string { return v.self.Config.NodeName }

// gauge is the present value of a metric, without prefix and host name. Not every agent has each.
func (v *view) gauge(name string) (float64, bool) {
	for _, g := range v.metrics.Gauges {
		if strings.HasSuffix(g.Name, "."+name) {
			return g.Value, true
		}
	}
	return 0, false
}

// recent is what a counter or timer has of the last seconds.
func recent(list []sample, name string) sample {
	for _, s := range list {
		if strings.HasSuffix(s.Name, "."+name) {
			return s
		}
	}
	return sample{}
}
