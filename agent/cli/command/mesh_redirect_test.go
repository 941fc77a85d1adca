package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedirectionRules(t *testing.T) {
	t.Parallel()
	r := redirection{uid: "5", inbound: 20000, outbound: 15001, dns: "10.0.0.1", noInbound: list{"9102"},
		noOutbound: list{"25"}, noNets: list{"192.168.0.0/16"}, ids: list{"7"}}
	rules, err := r.rules(ipv4)
	require.NoError(t, err)
	at := map[string]int{}
	for i, rule := range rules {
		at[strings.Join(rule, " ")] = i
	}
	for _, all := range [][]string{ // what comes first counts
		{"-A CONSUL_PROXY_OUTPUT -m owner --uid-owner 5 -j RETURN", "-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT"},
		{"-A CONSUL_PROXY_OUTPUT -m owner --uid-owner 7 -j RETURN", "-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT"},
		{"-A CONSUL_PROXY_OUTPUT -p tcp --dport 25 -j RETURN", "-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT"},
		{"-A CONSUL_PROXY_OUTPUT -d 192.168.0.0/16 -j RETURN", "-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT"},
		{"-A OUTPUT -p tcp --dport 53 -j CONSUL_DNS_REDIRECT", "-A OUTPUT -p tcp -j CONSUL_PROXY_OUTPUT"},
		{"-A CONSUL_PROXY_INBOUND -p tcp --dport 9102 -j RETURN",
			"-A CONSUL_PROXY_INBOUND -p tcp -j CONSUL_PROXY_IN_REDIRECT"},
	} {
		require.Contains(t, at, all[0])
		require.Contains(t, at, all[1])
		require.Less(t, at[all[0]], at[all[1]])
	}
	require.Contains(t, at, "-A CONSUL_DNS_REDIRECT -p udp --dport 53 -j DNAT --to-destination 10.0.0.1")
	r.dns, r.dnsPort = "", 8600
	rules, err = r.rules(ipv4)
	require.NoError(t, err)
	text := table(rules, "-P OUTPUT ACCEPT\n-A OUTPUT -j DOCKER\n-A OUTPUT -p tcp -j CONSUL_PROXY_OUTPUT\n"+
		"-A CONSUL_PROXY_OUTPUT -j CONSUL_PROXY_REDIRECT\n")
	require.Contains(t, text, "-A CONSUL_DNS_REDIRECT -p udp --dport 53 -j DNAT --to-destination 127.0.0.1:8600\n")
	require.Regexp(t, "^"+`\*nat\n(:CONSUL_\w+ - \[0:0\]\n){5}-D OUTPUT -p tcp -j CONSUL_PROXY_OUTPUT\n(-A .*\n)+`+
		`COMMIT\n$`, text)

	r.ipv6, r.noNets = true, list{"192.168.0.0/16", "fd00::/8"}
	for f, want := range map[family][]string{ipv4: {"127.0.0.1:8600", "-d 127.0.0.1/32", "-d 192.168.0.0/16"},
		ipv6: {"[::1]:8600", "-d ::1/128", "-d fd00::/8"}} {
		rules, err = r.rules(f)
		require.NoError(t, err)
		text = table(rules, "")
		for _, part := range want {
			require.Contains(t, text, part)
		}
		require.Equal(t, 2, strings.Count(text, " -d "), "no address of the other family")
	}

	for _, bad := range []redirection{{uid: "root"}, {uid: "1", dns: "::1"}, {uid: "1", dnsPort: 70000},
		{uid: "1", dns: "x"}, {uid: "1", noInbound: list{"-j"}},
		{uid: "1", noOutbound: list{"70000"}}, {uid: "1", noNets: list{"10.0.0.0/99"}}, {uid: "1", ids: list{"a b"}}} {
		_, err := bad.rules(ipv4)
		require.Error(t, err, "%+v", bad)
	}
}

func TestUpstreamFlag(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"db:9191": "", "db:10.0.0.1:9191": "10.0.0.1", "db:[::1]:9191": "::1"} {
		got, err := upstreamFlag(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got.LocalBindAddress, text)
	}
	for _, text := range []string{"db", ":9191", "db:x"} {
		_, err := upstreamFlag(text)
		require.Error(t, err, text)
	}
}
