package tcp

import (
	"crypto/tls"
	"net"
	"reflect"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/transport"
	"concord/transport/internal/stream"
	"concord/transport/network"
)

// The behaviour is tested in package stream. Here no setting may get lost on the way there and back.
func TestEveryFieldIsPassedOn(t *testing.T) {
	t.Parallel()
	c := Config{Network: network.Or(nil), Listen: "l", Advertise: "a", Names: []transport.Addr{"n"}, Preconnect: true,
		Credentials: func() (none transport.Credentials) { return none }, TLS: struct{ Encryption }{},
		Detours: struct{ Detours }{}, Guests: func(net.Conn, tls.ConnectionState) {}, Joiners: func(net.Conn) {},
		Foreign: func(net.Conn, byte) bool { return false }, Log: hclog.NewNullLogger(), Descriptors: &DescriptorPool{},
		AwaitsCertificate: func() bool { return false }}
	outer, defaults := reflect.ValueOf(&c).Elem(), reflect.ValueOf(Config{}.WithDefaults())
	for i := range outer.NumField() {
		if f := outer.Field(i); f.CanInt() {
			f.SetInt(int64(i))
		}
	}
	inner, innerDefaults := reflect.ValueOf(c.inner()), reflect.ValueOf(stream.Config{}.WithDefaults())
	for field, value := range outer.Fields() {
		got := inner.FieldByName(field.Name)
		require.False(t, got.IsZero(), field.Name)
		if value.CanInt() {
			require.Equal(t, value.Int(), got.Int(), field.Name)
			require.Equal(t, innerDefaults.FieldByName(field.Name).Int(), defaults.FieldByName(field.Name).Int(), field.Name)
		}
	}
	require.Zero(t, Config{}.inner(), "a nil interface must stay nil")
}
