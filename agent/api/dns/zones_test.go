package dnsapi

import (
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

func TestZoneTransfersAreRefused(t *testing.T) {
	t.Parallel()
	recursor := start(t, Config{Domain: "example.com."})
	for _, recursors := range [][]string{nil, {recursor}} {
		addr := start(t, Config{AltDomain: "alt.", Recursors: recursors})
		for _, name := range []string{"consul.", "alt.", "web.service.consul.", "10.in-addr.arpa.", "example.com.", "."} {
			for _, kind := range []uint16{dns.TypeAXFR, dns.TypeIXFR} {
				for _, network := range []string{"udp", "tcp"} {
					r := ask(t, addr, network, name, kind, 0)
					require.Equal(t, dns.RcodeRefused, r.Rcode, r)
					require.Empty(t, append(r.Answer, r.Ns...), r)
				}
			}
		}
	}
}

// A denial has the SOA record of the domain that the name is in, and outside our domains it has none.
func TestDenialsNameNoOtherZone(t *testing.T) {
	t.Parallel()
	addr := start(t, Config{AltDomain: "alt."})
	for name, zones := range map[string]int{
		"none.service.consul.": 1, "none.service.alt.": 1, "9.9.9.127.in-addr.arpa.": 0, "x.10.in-addr.arpa.": 0,
		"10.in-addr.arpa.": 0, strings.Repeat("1.", 32) + "ip6.arpa.": 0, "home.arpa.": 0, "example.com.": 0,
	} {
		for _, kind := range []uint16{dns.TypePTR, dns.TypeA, dns.TypeSOA, dns.TypeANY} {
			r := ask(t, addr, "udp", name, kind, 0)
			require.Empty(t, r.Answer, r)
			require.Len(t, r.Ns, zones, r)
			for _, record := range r.Ns {
				require.True(t, dns.IsSubDomain(record.Header().Name, name), r)
			}
		}
	}
}
