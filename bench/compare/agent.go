package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// appRules are the permissions of an ordinary application.
const appRules = `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
service "web" { policy = "write" }
key_prefix "put/" { policy = "write" }
key_prefix "load/" { policy = "read" }
session_prefix "" { policy = "write" }
`

// agentWork is a row on the path that applications take: by HTTPS and with a token, through a client agent.
func agentWork(name, title string, size int, run func(*trial, context.Context) error) *work {
	return &work{name: name, title: title + ", through a client agent with TLS and ACLs", size: size, run: run, main: rate,
		servers: 3, defaultTimers: true, secure: true}
}

// startApplication adds a client agent, and lets the load enter there.
func (t *trial) startApplication(ctx context.Context) error {
	agent, err := t.cluster.AddClient(ctx, "client")
	if err != nil {
		return err
	}
	config, err := t.cluster.TLS()
	if err != nil {
		return err
	}
	token, err := t.cluster.NewToken(ctx, "app", appRules)
	if err != nil {
		return err
	}
	t.entrance = func(ctx context.Context) *httpClient {
		h := newHTTP(ctx, agent.HTTPS)
		h.tls, h.token = config, token
		return h
	}
	h := t.entrance(ctx)
	write := func(context.Context) error { return h.put(newKey(0), value) }
	if err := t.cluster.Await(ctx, "the token", write); err != nil {
		return err
	}
	var response wrongResponse
	if errors.As(h.put("forbidden", value), &response); response.status != http.StatusForbidden {
		return fmt.Errorf("the ACLs are not in force: a write outside the policy has the status %d", response.status)
	}
	return nil
}
