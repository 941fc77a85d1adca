package config

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-sockaddr/template"

	"concord/agent/internal/logging"
	"concord/gossip"
	"concord/internal/version"
	"concord/raft/autopilot"
	"concord/swim"
)

// builder turns the written keys into a runtime configuration, and collects every problem.
type builder struct {
	dev       bool
	filesOnly bool           // only the files are known, not the agent's flags or its host
	written   map[string]any // by key
	sources   []source
	out       Runtime
	warnings  []string
	wrong     []string // values that are of the right type, but cannot be read
	broken    Problems // rules that are broken
	ofHost    int      // counts the calls of failHere

	// Values that several fields of the configuration depend on, or that no field has in their written form.
	bootstrap, verifyIncoming, verifyOutgoing, noCoordinates, noExec, syslog, metaTXT, useCache    bool
	audited, noHistory                                                                             bool
	sinks                                                                                          any
	defaultPolicy                                                                                  string
	keepTokens                                                                                     bool
	joinSecret, joinSecretFile                                                                     string
	intro                                                                                          introSettings
	tokenTTL, policyTTL, roleTTL                                                                   time.Duration
	httpOn, httpsOn                                                                                string
	client, onDNS, onGRPC, onGRPCTLS                                                               []netip.Addr
	tagged                                                                                         map[string]string
	lan4, lan6, wan4, wan6                                                                         netip.Addr
	httpPort, httpsPort, dnsPort, grpcPort, grpcTLSPort, raftProtocol, raftMultiplier, segmentSize int
	consulAgents                                                                                   bool
	maxValue, maxTxn                                                                               uint
	checkUpdate, rpcTimeout                                                                        time.Duration
	presetLAN, presetWAN, recursorStrategy, logLevel, limitMode, primary                           string
	metrics                                                                                        metricsSettings
	tls                                                                                            tlsWritten
	nearLAN, nearWAN, writers                                                                      []string
	services, checks, watches, entries                                                             []map[string]any
}

// newBuilder has the packages' own defaults.
func newBuilder(dev bool) *builder {
	b := &builder{dev: dev}
	n := &b.out.Agent.Node
	n.Build = version.Version + ":" + version.Revision() // clients such as Nomad cut it at the colon
	n.LAN, n.WAN = gossip.Config{Swim: swim.LAN()}, gossip.Config{Swim: swim.WAN()}
	n.Autopilot = autopilot.DefaultConfig()
	return b
}

// build makes the runtime configuration of the written keys.
func (b *builder) build() {
	b.out.dev, b.out.sources, b.out.written = b.dev, b.sources, maps.Clone(b.written)
	b.introduced()
	b.close()
	var all []key
	for _, t := range topics {
		for _, k := range t.keys(b) {
			k.setDefault()
			if v, ok := b.written[k.name]; ok {
				b.take(k, v)
			}
			all = append(all, k)
		}
		if t.finish != nil {
			t.finish(b)
		}
	}
	b.plainGRPC() // it depends on the ports, TLS, auto_config and secure
	b.judge(all)
	b.out.Agent.Debug = b.show(all)
}

// judge tells of written keys that Concord does not serve.
func (b *builder) judge(all []key) {
	for _, k := range all {
		v := b.written[k.name]
		if v == nil || k.standing == served || k.standing == pointless {
			continue
		}
		asks := asks(v) && !k.isDefault()
		switch {
		case k.standing == enterprise && k.why != "":
			b.warn("%q is a Consul Enterprise configuration and will have no effect", k.why)
		case k.standing == enterprise:
			b.warn("%q is a Consul Enterprise configuration and will have no effect", k.name)
		case k.standing == deprecated && !slices.Contains(b.warnings, k.why):
			b.warn("%s", k.why)
		case k.standing == refused && asks:
			b.fail("%s", when(k.why == noSegments, k.why, fmt.Sprintf("%q %s", k.name, k.why)))
		case k.standing == unserved && asks:
			b.warn("%q is not implemented and has no effect", k.name)
		}
	}
}

// leadingKey is the key that a problem is about.
var leadingKey = regexp.MustCompile(`^["']?([a-z0-9_]+(?:\.[a-z0-9_]+)*)`)

// where tells the place of the key that a text begins with, if there are several files.
func (b *builder) where(text string) string {
	files := 0
	for _, s := range b.sources {
		if s.text != "" {
			files++
		}
	}
	key := leadingKey.FindStringSubmatch(text)
	if files < 2 || key == nil {
		return ""
	}
	for _, s := range slices.Backward(b.sources) {
		if find(s.values, key[1]) != nil {
			return " (" + s.at(key[1]) + ")"
		}
	}
	return ""
}

// fail adds a rule that is broken. Its text should begin with the key, so that the user learns the place.
func (b *builder) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	b.broken.add(text + b.where(text))
}

// failHere adds a problem that depends on this host: its interfaces, files or directories. Files are often validated
// on another host than the agent's, so there it is a warning.
func (b *builder) failHere(format string, args ...any) {
	b.ofHost++
	if !b.filesOnly {
		b.fail(format, args...)
		return
	}
	b.warn("%s. %s", fmt.Sprintf(format, args...), notOnThisHost)
}

// invalid adds a value that cannot be read.
func (b *builder) invalid(key, format string, args ...any) {
	text := key + ": " + fmt.Sprintf(format, args...)
	if text += b.where(text); !slices.Contains(b.wrong, text) {
		b.wrong = append(b.wrong, text)
	}
}

// problems are all that were found. Consul lists values together.
func (b *builder) problems() Problems {
	if len(b.wrong) == 0 {
		return b.broken
	}
	return append(Problems{several(b.wrong)}, b.broken...)
}

func (b *builder) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	b.warnings = append(b.warnings, text+b.where(text))
}

// given tells whether a key is written.
func (b *builder) given(key string) bool { return b.written[key] != nil }

func (b *builder) duration(key, text string, def time.Duration) time.Duration {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		b.invalid(key, "invalid duration: %q: %v", text, err)
		return def
	case d < 0:
		b.fail("%s cannot be %s. Must be greater than or equal to zero", key, text)
		return def
	}
	return d
}

// notNegative checks a number for which 0 means none.
func (b *builder) notNegative(key string, n int) {
	if n < 0 {
		b.fail("%s cannot be %d. Must be greater than or equal to zero", key, n)
	}
}

// positive checks a number that must be more than zero, if there is one.
func (b *builder) positive(key string, n int) {
	if b.given(key) && n <= 0 {
		b.fail("%s: %d must be positive", key, n)
	}
}

// expand returns the addresses in a text, or those that its go-sockaddr template finds on this machine.
func (b *builder) expand(key, text string) []string {
	if !strings.Contains(text, "{{") {
		return strings.Fields(text)
	}
	found, err := template.Parse(text)
	if err != nil {
		b.fail("%s: the template %q: %s", key, text, logging.OneLine(err.Error()))
		return nil
	}
	if strings.TrimSpace(found) == "" {
		b.failHere("%s: the template %q matches no address on this host", key, text)
	}
	return strings.Fields(found)
}

// ip is the one address of a text.
func (b *builder) ip(key, text string) netip.Addr {
	before := len(b.wrong) + len(b.broken) + b.ofHost
	all := b.ips(key, text)
	switch {
	case len(b.wrong)+len(b.broken)+b.ofHost > before:
	case len(all) == 0:
		b.fail("%s cannot be empty", key)
	case len(all) > 1 && b.filesOnly && strings.Contains(text, "{{"):
		b.failHere("%s: the template %q matches several addresses", key, text)
	case len(all) > 1 && key != "bind_addr":
		b.invalid(key, "multiple addresses found: %s", text)
	case len(all) > 1:
		b.fail("%s cannot contain multiple addresses. Use 'addresses.{dns,http,https}' instead.", key)
	default:
		return all[0]
	}
	return netip.Addr{}
}

// ips are the addresses of a text.
func (b *builder) ips(key, text string) (out []netip.Addr) {
	if name := map[string]string{"bind_addr": "bind_addr", "addresses.dns": "DNS address"}[key]; name != "" &&
		strings.HasPrefix(text, "unix://") {
		b.fail("%s cannot be a unix socket", name)
		return nil
	}
	for _, a := range b.expand(key, text) {
		ip, err := netip.ParseAddr(strings.Trim(a, "[]"))
		if err != nil {
			b.invalid(key, "invalid ip address: %s", a)
			return nil
		}
		out = append(out, ip.Unmap())
	}
	return out
}
