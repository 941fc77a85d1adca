//go:build system && linux

package e2e

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/catalog"
	"concord/catalog/level"
)

// nextBuild lets one test compile the next release, so that the other finds it in the build cache.
var nextBuild sync.Mutex

// next builds a release that comes after this one. It has a higher version and format level, one more field, command,
// query and table, and a newer hello. Sessions with the names "field", "command" and "query" use them. It also says
// that it is an hour later, since nothing but the host can change the clock of a program in Go.
//
// Each set of changes compiles most of the module again, so all tests share this one.
func next(t *testing.T) string {
	t.Helper()
	nextBuild.Lock()
	defer nextBuild.Unlock()
	const keys, kinds, session = "catalog/core_keys.go", "catalog/core_kinds.go", "catalog/session.go"
	number := int(catalog.NewestCommand()) + 1
	const levels = "catalog/level/level.go"
	last := level.Releases()[len(level.Releases())-1]
	row := fmt.Sprintf(`{Name: "next", Level: Newest, Query: %d, Answer: %d, Procedure: %d, Tables: []byte{0x7e}}`,
		last.Query+1, last.Answer, last.Procedure)
	return testcluster.ProgramWith(t, testcluster.OfRelease("1.99.0"),
		testcluster.Change{File: levels, Old: "\tNewest = ", New: fmt.Sprintf("\tNewest = %d\n\t_ = ", number+1)},
		testcluster.Change{File: levels, Old: "}\n\nfunc span(", New: row + ",\n}\n\nfunc span("},
		testcluster.Change{File: kinds, Old: "}, typeOf)\n\n// Some queries",
			New: "\tnew(NextQuery),\n}, typeOf)\n\n// Some queries"},
		testcluster.Change{File: "agent/daemon/hostinfo.go", Old: "time.Now().UnixNano()",
			New: "time.Now().Add(time.Hour).UnixNano()"},
		testcluster.Change{File: keys, Old: "const (\n\ttable", New: "const (\n\ttableNext byte = 0x7e\n\ttable"},
		testcluster.Change{File: kinds, Old: "}, typeOf)\n", New: fmt.Sprintf("\t%d: nil,\n\t%d: new(Next),\n}, typeOf)\n", number, number+1)},
		testcluster.Change{File: kinds, Old: "\ttableNodes: ", New: "\ttableNext: tagRow,\n\ttableNodes: "},
		testcluster.Change{File: session, Old: "\ts.indexes(c)\n}\n", New: fmt.Sprintf("\ts.indexes(c)\n\tc.Since(%d)\n", number) + `	c.String(&s.Next)
}

type NextQuery struct{ NodesQuery }

// Next writes a row of a new table.
type Next struct{ Name string }

func (n *Next) Fields(c *field.Coder)          { c.String(&n.Name) }
func (*Next) validate() error                  { return nil }
func (*Next) prepare() error                   { return nil }
func (*Next) home() Home                       { return HomeHere }
func (*Next) permit(*applier, *Rights) error   { return nil }
func (n *Next) apply(a *applier) Result {
	a.set(key(tableNext, n.Name), []byte{codecVersion})
	return Result{OK: true}
}
`},
		testcluster.Change{File: session, Old: "type Session struct {\n", New: "type Session struct {\n\tNext string\n"},
		testcluster.Change{File: "agent/api/endpoint/session.go", Old: "\tif err := q.sessionWrite(&catalog.CreateSession{Session: s}",
			New: `	if s.Name == "command" {
		return nil, q.sessionWrite(&catalog.Next{Name: "x"})
	}
	if s.Name == "query" {
		return q.call.Read(&catalog.NextQuery{})
	}
	if s.Name == "field" {
		s.Next = "x"
	}
	if err := q.sessionWrite(&catalog.CreateSession{Session: s}`},
		testcluster.Change{File: "transport/internal/stream/hello.go", Old: "newest = 3\n", New: "newest = 4\n"},
	)
}

// startNewer starts a client agent of the next release beside a server.
func startNewer(t *testing.T, program string, server *testcluster.Agent) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgent(t, "newer", map[string]any{"telemetry": scraped})
	testcluster.AddConfig(p, nil, []string{server.LANAddr()})
	p.Binary = program
	p.Start()
	p.WaitForLeader()
	return p
}

// This release refuses what a later one wrote, and says why, before it harms anything. It works beside that one as long
// as the cluster upgrades, and the doctor tells the two apart.
func TestNextRelease(t *testing.T) {
	t.Parallel()
	program := next(t)
	t.Run("doctor", func(t *testing.T) {
		t.Parallel()
		p := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true})
		p.Start()
		newer := startNewer(t, program, p)
		awaitFinding(t, p, "versions-mixed")
		awaitFinding(t, p, "clock-skew", p.HTTPAddr(), newer.HTTPAddr())
		refuses(t, newer, "PUT", "/v1/session/create", `{"Name": "query"}`, 400, "upgrade all servers first")
	})
	t.Run("data", func(t *testing.T) {
		t.Parallel()
		for _, news := range []string{"field", "command"} {
			p := testcluster.NewAgent(t, "server-"+news, map[string]any{"server": true, "bootstrap": true})
			p.Binary = program
			p.Start()
			p.WaitForLeader()
			testcluster.Eventually(t, "the server is in the catalog", func() string {
				status, _, out, err := p.Try("PUT", "/v1/session/create", fmt.Sprintf(`{"Name": %q}`, news))
				if status != 200 {
					return fmt.Sprint(string(out), err)
				}
				return ""
			})
			p.Stop(syscall.SIGINT)
			p.Binary = ""
			p.Start()
			awaitExit(t, p)
			require.Equal(t, 1, p.Cmd.ProcessState.ExitCode())
			require.Contains(t, p.Log(), "start the newer release again")
			p.Binary = program
			p.Start()
			p.WaitForLeader()
		}
	})
	t.Run("upgrade", func(t *testing.T) {
		t.Parallel()
		upgradeToNext(t, program)
	})
}

func upgradeToNext(t *testing.T, program string) {
	c := testcluster.StartCluster(t)
	upgrade := func(p *testcluster.Agent) {
		p.Stop(syscall.SIGINT)
		p.Binary = program
		p.Start()
		p.WaitForLeader()
		awaitVoters(t, c)
	}
	awaitOK := func(p *testcluster.Agent, method, path string, body any) {
		testcluster.Eventually(t, fmt.Sprint(path, " ", body, " at ", p.Name), func() string {
			if status, _, out, err := p.Try(method, path, body); status != 200 {
				return fmt.Sprint(string(out), err)
			}
			return ""
		})
	}
	const create = "/v1/session/create"
	news := []string{`{"Name": "field"}`, `{"Name": "command"}`}
	awaitVoters(t, c)
	leader, newer := c.Leader(c.Servers...)
	upgrade(newer)
	upgrade(c.Client)
	refused := func(remedy string) {
		for _, p := range []*testcluster.Agent{newer, c.Client} {
			for _, body := range news {
				refuses(t, p, "PUT", create, body, 400, remedy)
			}
			require.Equal(t, "true", strings.TrimSpace(string(p.Must("PUT", "/v1/kv/k", "v"))))
		}
	}
	awaitOK(c.Client, "PUT", create, `{"Name": "query"}`) // the one server that can read it
	refused("upgrade all servers first")
	testcluster.Eventually(t, "the newer server leads", func() string {
		_, _, out, _ := leader.Try("POST", "/v1/operator/raft/transfer-leader?id="+idOf(t, newer), nil)
		if now, _ := c.Leader(c.Servers...); now != newer {
			return string(out)
		}
		return ""
	})
	refused("upgrade all servers first")

	for _, p := range c.Servers {
		if p != newer {
			upgrade(p)
		}
	}
	refused("concord operator upgrade finish")
	awaitOK(c.Client, "POST", "/v1/operator/upgrade/finish", nil)
	for _, body := range news {
		c.Client.Must("PUT", create, body)
	}
}
