package script

import (
	"context"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/serf/logs"
	"concord/swim"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"foo.sh":                              "*: foo.sh",
		"member-join=foo.sh":                  "member-join: foo.sh",
		"member-join,member-leave=foo.sh":     "member-join: foo.sh; member-leave: foo.sh",
		"user:deploy=A=1 foo.sh":              "user:deploy A=1 foo.sh",
		"query:load=uptime":                   "query:load uptime",
		"=cat":                                "*: cat",
		"*=cat":                               "*: cat",
		"user=awk '{print $2}' | grep -c foo": "user: awk '{print $2}' | grep -c foo",
	} {
		got, err := Parse(text)
		require.NoError(t, err, text)
		var shown []string
		for _, s := range got {
			shown = append(shown, s.Filter.String()+" "+s.Command)
		}
		require.Equal(t, want, strings.Join(shown, "; "), text)
	}
	for _, bad := range []string{"foo=bar", "member-join=", "", "="} {
		got, err := Parse(bad)
		require.ErrorContains(t, err, "Invalid event script", "%q: %v", bad, got)
	}
}

var self = swim.Member{Update: swim.Update{Name: "agent-one", Addr: netip.MustParseAddrPort("127.0.0.1:7946"),
	Tags: map[string]string{"role": "web", "data-center": "east\x00", "9lives": "x"}}}

// lab runs scripts and keeps what they answer.
type lab struct {
	*Runner
	dir string
	mu  sync.Mutex
	// answers are those to queries, by number.
	answers map[uint32]string
	refuse  error
}

func newLab(t *testing.T, specs ...string) *lab {
	l := &lab{dir: t.TempDir(), answers: map[uint32]string{}}
	var scripts []Script
	for _, s := range specs {
		parsed, err := Parse(strings.ReplaceAll(s, "DIR", l.dir))
		require.NoError(t, err)
		scripts = append(scripts, parsed...)
	}
	host := Host{Self: func() swim.Member { return self }, Log: logs.New(io.Discard, "", logs.Err), Respond: func(id swim.QueryID, payload []byte) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.refuse != nil {
			return l.refuse
		}
		l.answers[id.Number] = string(payload)
		return nil
	}}
	l.Runner = NewRunner(host, scripts)
	t.Cleanup(func() { l.end(t) })
	return l
}

// end waits for all scripts.
func (l *lab) end(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	l.Close(ctx)
	require.NoError(t, ctx.Err(), "the scripts do not end")
}

func (l *lab) file(t *testing.T, name string) string {
	data, err := os.ReadFile(filepath.Join(l.dir, name))
	require.NoError(t, err)
	return string(data)
}

const show = `{ env | grep ^SERF_ | sort; echo --; cat; } >> DIR/out`

// FuzzParse reads any handler. Its filters choose what the text says.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"foo.sh", "member-join,user:deploy=foo.sh", "query:load=A=1 uptime", "*=x", "="} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		scripts, err := Parse(text)
		if err != nil {
			return
		}
		var types []string
		for _, s := range scripts {
			types = append(types, strings.TrimSuffix(s.Filter.String(), ":"))
			require.Equal(t, scripts[0].Command, s.Command)
		}
		again, err := Parse(strings.Join(types, ",") + "=" + scripts[0].Command)
		require.NoError(t, err)
		require.Equal(t, scripts, again)
	})
}
