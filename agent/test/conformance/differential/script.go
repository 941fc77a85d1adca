package differential

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// scriptFile has valid requests for all of Consul's routes, and explains its syntax.
const scriptFile = "testdata/script.txt"

// A step is a request of the script.
type step struct {
	operation
	types []string // of the body, in the schema
	fails bool     // whether it can only be refused, after its body has been read
}

// subject is equal for the steps that send the same fields.
func (s step) subject() string { return fmt.Sprint(s.verb, " ", s.target, " ", s.types) }

func readScript() (script []step, err error) {
	text, err := os.ReadFile(scriptFile)
	for i, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if line[0] != '\t' && len(words) > 1 {
			target, query, _ := strings.Cut(words[1], "?")
			o := operation{verb: words[0], target: target, params: strings.Fields(query),
				body: strings.Join(words[2:], " "), at: alone, token: "management"}
			script = append(script, step{operation: o})
			continue
		}
		if len(script) == 0 {
			return nil, fmt.Errorf("%s:%d: begin with a method and a path", scriptFile, i+1)
		}
		switch s := &script[len(script)-1]; {
		case words[0] == "fields":
			s.types = words[1:]
		case words[0] == "keep" && len(words) == 3:
			s.keep, s.field = words[1], words[2]
		case words[0] == "as" && len(words) == 2:
			s.token = words[1]
		case words[0] == "fails":
			s.fails = true
		default:
			s.body += strings.Join(words, " ")
		}
	}
	return script, err
}

// alone is the name of the agent that plays the script.
const alone = "server"

// startAlone starts a side that has only one server, with its state in memory.
func startAlone(t testing.TB, program string, old bool, more object) *side {
	ports := testcluster.FreePorts(t)
	ports.WAN = testcluster.FreePort(t)
	numbers := object{"http": ports.HTTP, "dns": ports.DNS, "server": ports.RPC, "serf_lan": ports.LAN,
		"serf_wan": ports.WAN, "grpc": -1}
	tokens := object{"agent": testcluster.ManagementToken, "master": testcluster.ManagementToken}
	if !old {
		numbers["grpc_tls"], tokens["initial_management"] = testcluster.FreePort(t), tokens["master"]
		delete(tokens, "master")
	}
	a := testcluster.NewAgentAt(t, alone, "127.0.0.1", ports, object{"data_dir": "", "log_level": "err",
		"ports": numbers, "primary_datacenter": "dc1", "encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=",
		"disable_update_check": true, "acl": object{"enabled": true, "default_policy": "deny", "tokens": tokens}})
	testcluster.AddConfigFile(a, "options.json", more)
	a.Binary, a.Args = program, append(a.Args, "-dev")
	a.Start()

	s := &side{program: program, agents: map[string]*testcluster.Agent{alone: a},
		client: &http.Client{Timeout: testcluster.Patience, Transport: &http.Transport{DisableCompression: true}}}
	s.forget()
	s.variables["self"], s.variables["jwt"] = a.HTTPAddr(), issuer.jwt
	s.variables["key"] = strings.Trim(encode(issuer.key), `"`)
	for _, path := range []string{"acl/token/self", "connect/ca/configuration", "health/service/consul"} {
		require.NoError(t, await(patience, func() error {
			return s.ask(operation{verb: "GET", target: path, at: alone, token: "management"}).emptiness()
		}), "%s of %s", path, program)
	}
	// The leader registers the node first, and only the agent's first sync adds its addresses and metadata.
	require.NoError(t, await(patience, func() error {
		if r := s.ask(operation{verb: "GET", target: "catalog/nodes", at: alone, token: "management"}); !strings.Contains(r.text, `"lan"`) {
			return fmt.Errorf("%d %s", r.status, r.text)
		}
		return nil
	}), "the first sync of %s", program)
	return s
}

// A reply is a response as it came.
type reply struct {
	status int
	text   string
	body   any // the text, unless that is JSON
}

func (r reply) String() string {
	if r.status == http.StatusOK {
		return "200"
	}
	return fmt.Sprint(r.status, " ", strings.Join(strings.Fields(r.text), " "))
}

// emptiness returns an error unless the reply has records.
func (r reply) emptiness() error {
	if list, ok := r.body.([]any); r.status != http.StatusOK || ok && len(list) == 0 {
		return fmt.Errorf("%d %s", r.status, r.text)
	}
	return nil
}

// ask sends a request. The variable n has a new value for each, so that names are unique.
func (s *side) ask(o operation) reply {
	n, _ := strconv.Atoi(s.variables["n"])
	s.variables["n"] = strconv.Itoa(n + 1)
	status, _, text, err := s.send(o.verb, o.at, s.fill(o.request()), o.token, []byte(s.fill(o.body)))
	if err != nil {
		return reply{text: err.Error()}
	}
	r := reply{status: status, text: string(text)}
	if json.Unmarshal(text, &r.body) != nil {
		r.body = r.text
	}
	s.keep(o, r.body)
	return r
}
