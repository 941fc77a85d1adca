//go:build system

package serf

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/serf/ipc"
	"concord/swim"
)

func TestLife(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := start(t, "-node", "a", "-tag", "role=web", "-event-handler", "query:load=echo busy $SERF_SELF_NAME")
	b := start(t, "-node", "b", "-event-handler", "query=cat", "-event-handler", "user:deploy=cat > "+dir+"/new; mv "+dir+"/new "+dir+"/deployed")
	a.await("member-join a")
	a.join(b)
	a.await("member-join b")
	b.await("member-join a,b")
	require.Equal(t, "a alive, b alive", b.shown())

	require.NoError(t, a.rpc.Event("deploy", []byte("v7"), true))
	require.Equal(t, "a", b.await("user-event: deploy v7").User.From)
	require.Eventually(t, func() bool { data, _ := os.ReadFile(dir + "/deployed"); return string(data) == "v7\n" }, patience, time.Millisecond)

	a.requireAnswers(ipc.Query{Name: "load", Payload: []byte("1m"), RequestAck: true}, 2, "a: busy a\n", "b: 1m\n")
	a.requireAnswers(ipc.Query{Name: "load", FilterTags: map[string]string{"role": "web"}}, 0, "a: busy a\n")
	// Scripts are not asked what agents ask one another.
	a.requireAnswers(ipc.Query{Name: "_serf_ping", Payload: []byte{}, RequestAck: true}, 2)
	_, err := a.rpc.Query(ipc.Query{Name: "_serf_list-keys"})
	require.EqualError(t, err, "Queries cannot contain the '_serf_' prefix")

	require.NoError(t, a.rpc.ChangeTags(map[string]string{"role": "db", "new": "x"}, nil))
	b.await("member-update a")
	require.NoError(t, a.rpc.ChangeTags(nil, []string{"new"}))
	require.Equal(t, map[string]string{"role": "db"}, b.await("member-update a").Members[0].Tags)

	require.NoError(t, b.rpc.Leave())
	<-b.Done()
	require.Zero(t, b.ExitCode())
	b.stop()
	a.await("member-leave b")
	require.Equal(t, "a alive, b left", a.shown())
	require.NoError(t, a.rpc.ForceLeave("b", true))
	a.await("member-reap b")
	require.NoError(t, a.rpc.ForceLeave("nobody", false), "as in Serf")
}

func TestReload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := start(t, "-node", "a", "-tag", "role=web", "-event-handler", "user=touch "+dir+"/old")
	cfg, _, err := Load([]string{"-node", "ignored", "-tag", "role=db", "-event-handler", "user=touch " + dir + "/new", "-log-level", "err"})
	require.NoError(t, err)
	require.NoError(t, a.Reload(t.Context(), cfg))
	require.Equal(t, map[string]string{"role": "db"}, a.self().Tags)
	require.NoError(t, a.rpc.Event("e", nil, false))
	require.Eventually(t, func() bool { _, err := os.Stat(dir + "/new"); return err == nil }, patience, time.Millisecond)
	require.NoFileExists(t, dir+"/old")
	before := a.scripts.Scripts()
	bad := cfg
	bad.EventHandlers = []string{"nonsense=x"}
	require.Error(t, a.Reload(context.Background(), bad))
	bad = cfg
	bad.EventHandlers, bad.Tags = []string{"user=true"}, map[string]string{"role": strings.Repeat("x", swim.MaxTags)}
	require.Error(t, a.Reload(context.Background(), bad))
	require.Equal(t, before, a.scripts.Scripts(), "all of it or nothing")
}
