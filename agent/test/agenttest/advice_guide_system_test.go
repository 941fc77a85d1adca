//go:build system

package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// The outage guide's commands keep a site whole, in each setting. e2e.TestDocuments runs them with a real shell, but
// without client agents, replacements and secure.
func TestOutageGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/guides/outage.md")
	require.NoError(t, err)
	blocks := guideBlock.FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, strings.Count(string(page), "```sh"))
	for _, in := range tier.Size([]setting{allSettings[1], allSettings[2]}, allSettings) {
		t.Run(in.String(), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				r := &guideReader{site: newSite(w, in, 5)}
				r.hosts = slices.Clone(r.servers)
				r.form() // in place of the first block
				checks := 0
				for _, b := range blocks[1:] {
					if b[1] == "" || in.secure {
						require.Contains(w, r.runBlock(b[2]), b[3])
					}
					if procedureEnd.MatchString(b[2]) {
						r.requireWhole()
						checks++
					}
				}
				require.Equal(w, 2, checks, "a recovery and a rebuild")
			})
		})
	}
}

// guideReader interprets the little of the shell that the guide uses.
type guideReader struct {
	*site
	hosts    []*Agent // by their number in the guide, from 1
	lostID   string   // the variable lost
	saved    []string // the keys of the backup
	starting []*Agent
}

var (
	// guideBlock has the groups: only with secure, the commands, what they print.
	guideBlock = regexp.MustCompile("(?s)(only with secure[^\n]*-->\n *)?```sh\n(.*?) *```\n(?:```text\n(.*?)```)?")

	// procedureEnd finds the last block of a restore, a recovery or a rebuild.
	procedureEnd = regexp.MustCompile(`snapshot restore|server 5|^concord kv get`)

	shellLoop = regexp.MustCompile(`for n in ([\d ]+); do (.*); done`)
	hostWords = regexp.MustCompile(`\$\(head -1 data(\d)/node-id\)|\bdata(\d)|127\.0\.0\.1(\d):8300`)
	fileWords = regexp.MustCompile(`\w+\.(snap|json|secret)`)
)

// runBlock returns what the last command prints.
func (r *guideReader) runBlock(code string) (out string) {
	code = shellLoop.ReplaceAllStringFunc(strings.ReplaceAll(code, "\\\n", ""), func(loop string) (all string) {
		parts := shellLoop.FindStringSubmatch(loop)
		for n := range strings.FieldsSeq(parts[1]) {
			all += strings.ReplaceAll(parts[2], "$n", n) + ";"
		}
		return all
	})
	for command := range strings.FieldsFuncSeq(code, func(c rune) bool { return c == ';' || c == '\n' }) {
		r.Note(command)
		out = r.run(strings.TrimSpace(command))
	}
	r.start(r.starting...)
	r.starting = nil
	return out
}

func (r *guideReader) run(command string) (out string) {
	switch verb, rest, _ := strings.Cut(command, " "); {
	case verb == "mkdir", strings.HasPrefix(rest, "snapshot agent"): // it catches signals, which a bubble forbids
	case verb == "concord":
		return r.concord(rest)
	case verb == "install":
		a := r.numbered(rest, `^-m 600 backup.snap data(\d)/initial.snap$`)[0]
		if a.Running() { // the guide says to stop and empty the replacements
			r.moveAside(r.hosts...)
		}
		r.placeInitial(filepath.Join(r.dir, "backup.snap"), a)
		r.keys = slices.Clone(r.saved)
	case verb == "sleep":
		time.Sleep(time.Second)
	case verb == "kill":
		r.kill(r.numbered(rest, `(\d)\.pid`))
	case verb == "rm":
		r.destroy(r.numbered(rest, `data(\d)`))
	case verb == "server":
		a := r.numbered(rest, `^(\d)`)[0]
		if flags := words(rest, "$lost", r.lostID)[1:]; len(flags) > 0 {
			a.Stop()
			a.Flags = flags
		}
		r.starting = append(r.starting, a)
	case command == "export CONSUL_HTTP_TOKEN_FILE=data1/secure/operator-token":
		r.logIn()
	case command == `lost=$(concord info | awk '$1 == "cluster_id" {print $3}')`:
		r.lostID = regexp.MustCompile(`cluster_id = (\S+)`).FindStringSubmatch(r.clients[0].run("info"))[1]
	default:
		require.Fail(r, "teach this test the command", command)
	}
	return ""
}

// numbered returns the hosts whose numbers a pattern finds.
func (r *guideReader) numbered(text, pattern string) (hosts []*Agent) {
	for _, found := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(strings.Join(found[1:], ""))
		hosts = append(hosts, r.hosts[n-1])
	}
	return hosts
}

// kill ends servers. If they are a quorum, the first host is behind by then.
func (r *guideReader) kill(hosts []*Agent) {
	if len(hosts) > 2 {
		defer r.Net.Cut(r.hosts[0].Host, nil)()
		key := fmt.Sprint("late", len(r.keys))
		r.write(r.hosts[1], key)
		r.hosts[1].awaitBody("/v1/kv/"+key+"?raw&stale", "x")
	}
	each(hosts, (*Agent).Crash)
}

// destroy deletes the data of servers. Replacements take their numbers.
func (r *guideReader) destroy(hosts []*Agent) {
	each(hosts, func(a *Agent) { removeFolder(r.World, a.DataDir) })
	if r.replaced {
		r.lose(hosts...)
		r.hosts = slices.Clone(r.servers)
	}
}

// concord runs a command until it succeeds, as a reader would.
func (r *guideReader) concord(command string) (out string) {
	at := r.hosts[0]
	if address := regexp.MustCompile(`-http-addr=\S+`).FindString(command); address != "" {
		at, command = r.numbered(address, `(\d):`)[0], strings.Replace(command, address, "", 1)
	}
	command = fileWords.ReplaceAllString(command, filepath.Join(r.dir, "$0"))
	command = hostWords.ReplaceAllStringFunc(command, func(word string) string {
		switch a := r.numbered(word, hostWords.String())[0]; word[0] {
		case '$':
			return a.Process().ID()
		case 'd':
			return a.DataDir
		default:
			return a.rpcAddr()
		}
	})
	command, file, _ := strings.Cut(command, ">")
	for end, code := time.Now().Add(patience), 0; ; time.Sleep(time.Second) {
		if out, code = at.CLI(strings.Fields(command)...); code == 0 {
			break
		}
		require.True(r, time.Now().Before(end), "%s: %s", command, out)
	}
	if file != "" {
		require.NoError(r, os.WriteFile(file, []byte(out), 0o600))
	}
	switch {
	case strings.HasPrefix(command, "snapshot save") && !strings.Contains(command, "-stale"):
		r.saved = slices.Clone(r.keys)
	case strings.HasPrefix(command, "snapshot restore"):
		r.keys = slices.Clone(r.saved)
	}
	return out
}
