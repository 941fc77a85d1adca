package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// registration is an instance of a service on a node, with checks that pass and have an output.
func registration(node int, service string, checks int, output string) []byte {
	r := fmt.Appendf(nil, `{"Node":"node-%07d","Address":"10.%d.%d.%d","Service":{"Service":%q,"Tags":["v1"],"Port":80},`+
		`"Checks":[`, node, node>>16&255, node>>8&255, node&255, service)
	for i := range checks {
		r = fmt.Appendf(r, `{"CheckID":"%s:%d","Name":"alive","ServiceID":%[1]q,"Status":"passing","Output":%[3]q},`,
			service, i, output)
	}
	return append(r[:len(r)-1], "]}"...)
}

// registrar returns a source of operations that register what body returns.
func (t *trial) registrar(ctx context.Context, body func(i int) []byte) func() operation {
	return func() operation {
		h := t.operator(ctx, t.leader.HTTP)
		return func(i int) error { return h.do("PUT", "/v1/catalog/register", body(i), yes) }
	}
}

func (t *trial) registrations(ctx context.Context) error {
	body := func(i int) []byte { return registration(i, fmt.Sprint("service-", i), 1, "") }
	if err := t.drive(ctx, t.clients, t.registrar(ctx, body)); err != nil {
		return err
	}
	return t.checkService(ctx, "service-1", 1)
}

// registerWeb registers instances of the service web, each on its own node.
func (t *trial) registerWeb(ctx context.Context, n int) error {
	return fill(ctx, usualClients, n, t.registrar(ctx, func(i int) []byte { return registration(i, "web", 1, "") }))
}

func healthPath(service string) string { return "/v1/health/service/" + service + "?passing" }

func (t *trial) checkService(ctx context.Context, service string, instances int) error {
	var body []byte
	if err := t.leader.Call(ctx, "GET", healthPath(service), nil, &body); err != nil {
		return err
	}
	return hasInstances(body, instances)
}

func hasInstances(body []byte, want int) error {
	var instances []struct{}
	if err := json.Unmarshal(body, &instances); err != nil || len(instances) == want {
		return err
	}
	return fmt.Errorf("%d instances instead of %d", len(instances), want)
}

func (t *trial) health(ctx context.Context) error {
	n, path := t.sized(t.work.size), healthPath("web")
	var good []byte // a response that equals this one need not be parsed
	if err := errors.Join(t.registerWeb(ctx, n), t.leader.Call(ctx, "GET", path, nil, &good)); err != nil {
		return err
	}
	if err := hasInstances(good, n); err != nil {
		return err
	}
	return t.drive(ctx, t.clients, func() operation {
		h := t.entrance(ctx)
		return func(int) error {
			if err := h.do("GET", path, nil, nil); err != nil || bytes.Equal(h.body.Bytes(), good) {
				return err
			}
			return hasInstances(h.body.Bytes(), n)
		}
	})
}

func question(kind uint16) *dns.Msg { return new(dns.Msg).SetQuestion("web.service.consul.", kind) }

// datagrams returns a source of operations that send a DNS query, and check the header of its response.
func datagrams(ctx context.Context, address string, kind uint16, answers int) func() operation {
	return func() operation {
		query, err := question(kind).Pack()
		var conn net.Conn
		if err == nil {
			conn, err = dial(ctx, "udp", nil, address)
		}
		if err != nil {
			return func(int) error { return err }
		}
		response := make([]byte, dns.DefaultMsgSize)
		return func(i int) error {
			binary.BigEndian.PutUint16(query, uint16(i))
			conn.SetDeadline(time.Now().Add(patience))
			_, err := conn.Write(query)
			for n := 0; err == nil && (n < len(query) || !bytes.Equal(response[:2], query[:2])); { // skips late ones
				n, err = conn.Read(response)
			}
			code, got := response[3]&15, int(binary.BigEndian.Uint16(response[6:]))
			if err == nil && (code != dns.RcodeSuccess || got < answers) {
				return fmt.Errorf("wrong DNS response: code %d, %d answers", code, got)
			}
			return err
		}
	}
}

func lookups(kind uint16) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		const answerLimit = 3 // Consul's default for UDP
		n := t.sized(t.work.size)
		if err := t.registerWeb(ctx, n); err != nil {
			return err
		}
		return t.drive(ctx, t.clients, datagrams(ctx, t.leader.DNS, kind, min(n, answerLimit)))
	}
}

// restore measures from the start of the request until the server serves the restored state.
func (t *trial) restore(ctx context.Context) error {
	const servicesOnNode, checks = 10, 4
	keys, services := t.sized(t.work.size), t.sized(t.work.size/20)
	name := func(i int) string { return fmt.Sprint("service-", i) }
	register := t.registrar(ctx, func(i int) []byte { return registration(i/servicesOnNode, name(i), checks, "") })
	if err := errors.Join(t.loadKeys(ctx, keys), fill(ctx, usualClients, services, register)); err != nil {
		return err
	}
	var snapshot []byte
	if err := t.leader.Call(ctx, "GET", "/v1/snapshot", nil, &snapshot); err != nil {
		return err
	}
	last := keyName(keys - 1)
	if err := t.leader.Call(ctx, "DELETE", "/v1/kv/"+last, nil, nil); err != nil { // only a restore brings it back
		return err
	}
	t.settle(ctx)
	c, err := t.measured(ctx, func() error {
		if err := t.leader.Call(ctx, "PUT", "/v1/snapshot", snapshot, nil); err != nil {
			return err
		}
		return t.cluster.Await(ctx, "the restored state", func(ctx context.Context) error {
			return errors.Join(t.check(ctx, last), t.checkService(ctx, name(services-1), 1))
		})
	})
	t.note([]time.Duration{c.elapsed}, c)
	t.Values[elapsed], t.Values[memory] = millis(c.elapsed), t.leader.PeakMemory()
	return err
}

// resolves checks that DNS has exactly these addresses for the service web.
func resolves(ctx context.Context, server string, addresses ...string) error {
	response, err := dns.ExchangeContext(ctx, question(dns.TypeA), server)
	if err != nil {
		return err
	}
	text, good := fmt.Sprint(response.Answer), len(response.Answer) == len(addresses)
	for _, a := range addresses {
		good = good && strings.Contains(text, a)
	}
	if !good {
		return fmt.Errorf("DNS has %s instead of %s", text, addresses)
	}
	return nil
}
