package dnsapi

import (
	"bytes"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

func TestPanicEndsOneQuery(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	var buggy struct{ Backend } // each of its methods panics
	s := New(Config{Datacenter: "dc1"}, buggy, hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Error}))
	question, err := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
	require.NoError(t, err)
	data, err := s.Answer(buggy, question, "127.0.0.1", false)
	require.NoError(t, err)
	var m dns.Msg
	require.NoError(t, m.Unpack(data))
	require.Equal(t, dns.RcodeServerFailure, m.Rcode)
	require.Contains(t, log.String(), "dns: panic in a handler")
	require.Zero(t, s.running.Load())
}
