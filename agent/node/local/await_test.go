package local

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A client hears of its change when the catalog has it, refused it, or cannot be asked.
func TestClientsAwaitTheCatalog(t *testing.T) {
	t.Parallel()
	web := webService(CheckDefinition{TTL: time.Second})
	for name, end := range map[string]Reply{
		"taken":   {Result: catalog.Result{OK: true}},
		"refused": {Result: catalog.Result{Err: "no"}},
		"denied":  {Result: catalog.Result{Err: "no", Denied: true}},
		"lost":    {Err: errors.New("no server")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, told := start(t, testConfig()), 0
			w.local.Note("")
			require.NoError(t, w.local.AddService(0, web))
			w.local.Await(func() { told++ })
			require.Zero(t, told)
			out := w.local.Output()
			require.Len(t, out.Requests, 1)
			w.local.Replied(0, out.Requests[0].ID, end)
			require.Equal(t, 1, told)

			w.local.Note("")
			w.local.Await(func() { told++ })
			require.Equal(t, 2, told, "nothing changed")
		})
	}
}

// A command names a client only if it carries nobody else's change.
func TestCommandsNameTheirClient(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	by := func(client string, change func() error) {
		w.local.Note(client)
		require.NoError(t, change())
		w.local.Await(func() {})
	}
	set := func(status string) func() error {
		return func() error { return w.local.SetTTL(0, w.local.Checks()[0].Check.CheckID, status, "") }
	}
	sent := func() (clients []string) {
		for out := w.local.Output(); len(out.Requests) > 0; out = w.local.Output() {
			clients = append(clients, out.Requests[0].For)
			w.local.Replied(0, out.Requests[0].ID, Reply{Result: catalog.Result{OK: true}})
		}
		return clients
	}
	by("a", func() error { return w.local.AddService(0, webService(CheckDefinition{TTL: time.Second})) })
	by("a", set("passing"))
	require.Equal(t, []string{"a", "a"}, sent())
	by("b", set("warning"))
	by("a", set("critical"))
	by("b", set("passing"))
	require.Equal(t, []string{"b", ""}, sent())
	by("b", set("warning"))
	require.Equal(t, []string{"b"}, sent())
	w.local.Tick(2 * time.Second)
	require.Equal(t, []string{""}, sent(), "the TTL has expired")
	require.Empty(t, w.local.sync.await.causes)
}

func TestClientWaitsOnlyForItsOwnRecords(t *testing.T) {
	t.Parallel()
	l := synced(t).local
	l.Note("one")
	require.NoError(t, l.AddService(0, ServiceDefinition{Name: "new"}))
	l.Note("another")
	require.NoError(t, l.SetTTL(0, "c", "passing", ""))
	require.Equal(t, []Record{{PersistCheckState, "c"}}, l.Unsaved())
}
