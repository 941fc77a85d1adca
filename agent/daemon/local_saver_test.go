package daemon

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/node/local/definitions"
	"concord/catalog"
)

func TestHungDiskHoldsUpOnlyChangedDefinitions(t *testing.T) {
	t.Parallel()
	loopback := netip.MustParseAddr("127.0.0.1")
	a, err := Start(Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, ServerPort: port(t), SerfPort: port(t),
		SerfWANPort: -1, Log: hclog.NewNullLogger(), DataDir: t.TempDir(), Node: node.Config{Name: "hung"}})
	require.NoError(t, err)
	defer func() { require.NoError(t, a.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	register := func(name string, check local.CheckDefinition) error {
		return a.As("").Change(ctx, func(s endpoint.AgentState) error {
			return s.AddService(local.ServiceDefinition{Name: name, Checks: []local.CheckDefinition{check}})
		})
	}
	ttl := local.CheckDefinition{TTL: time.Hour}
	require.NoError(t, register("beat", ttl))
	hung, healed, apply := make(chan struct{}), make(chan struct{}), a.tasks.saver.apply
	hang, heal := sync.OnceFunc(func() { close(hung) }), sync.OnceFunc(func() { close(healed) })
	defer heal()
	a.tasks.saver.apply = func(ops []local.PersistOp, now time.Time) []*definitions.SaveError {
		hang()
		<-healed
		return apply(ops, now)
	}
	acknowledged := make(chan error, 3)
	for range 2 {
		go func() {
			acknowledged <- a.As("").Change(ctx, func(s endpoint.AgentState) error { return s.Maintenance("", true, "") })
		}()
		<-hung
	}

	require.NoError(t, a.As("").Change(ctx, func(s endpoint.AgentState) error {
		return s.SetTTL("service:beat", catalog.HealthPassing, "")
	}))
	require.NoError(t, register("beat", ttl), "the disk has this definition already")
	app, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	context.AfterFunc(ctx, func() { app.Close() })
	go func() {
		acknowledged <- register("new", local.CheckDefinition{TCP: app.Addr().String(), Interval: time.Second})
	}()
	probe, err := app.Accept()
	require.NoError(t, err, "the new check does not run")
	require.NoError(t, probe.Close())
	require.Empty(t, acknowledged)
	heal()
	for range cap(acknowledged) {
		require.NoError(t, <-acknowledged)
	}
}

func TestHeartbeatsNeitherPileUpNorLastLongerBehindASlowWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var expiries []time.Duration
		s := newSaver(func(ops []local.PersistOp, now time.Time) []*definitions.SaveError {
			for _, op := range ops {
				expiries = append(expiries, now.Sub(start)+op.State.Remaining)
			}
			time.Sleep(time.Minute)
			return nil
		}, hclog.NewNullLogger())
		beat := local.PersistOp{Kind: local.PersistCheckState, ID: "c", State: &local.CheckState{Remaining: time.Second}}
		for range 100 {
			s.add([]local.PersistOp{beat})
			_, err := s.await(t.Context(), []local.Record{beat.Record()})
			require.NoError(t, err)
		}
		require.Equal(t, heartbeatWait, time.Since(start), "only the first one waits")
		s.close()
		require.Equal(t, []time.Duration{time.Second, heartbeatWait + time.Second}, expiries)
	})
}
