package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"concord/internal/sys/sleep"
)

const (
	sessionTTL      = 15 * time.Second
	renewalInterval = 2 * time.Second // leaves most of sessionSafe for an outage
	renewalRetry    = time.Second     // after a renewal without an answer

	// sessionSafe is how long a holder goes on without a renewal. The rest of the TTL is for its command to end.
	sessionSafe = sessionTTL - 5*time.Second
)

var (
	// ErrNotRenewed says that a session may be about to expire.
	ErrNotRenewed = fmt.Errorf("the session was not renewed for %v", sessionSafe)

	errInvalidated = errors.New("the session has expired or was destroyed")
)

// Session is a session that the client renews until End.
type Session struct {
	ID      string
	c       *Client
	renewed atomic.Pointer[time.Time] // when the last successful renewal was sent
	valid   context.Context           // ends when the servers no longer know the session, or with End
	stop    context.CancelCauseFunc
	done    chan struct{} // closed when nobody renews it any more
}

// NewSession creates a session. Its behavior says what becomes of its keys at its end: release or delete.
func (c *Client) NewSession(name, behavior string) (*Session, error) {
	body := map[string]string{"Name": name, "Behavior": behavior, "TTL": sessionTTL.String()}
	if c.query.Get("dc") != "" { // the node of this agent may not be there
		server, err := c.healthyServer()
		if err != nil {
			return nil, fmt.Errorf("failed to create session: %w", err)
		}
		body["Node"] = server
	}
	asked := time.Now()
	out, err := c.Do(http.MethodPut, "/v1/session/create", nil, body)
	if err != nil {
		return nil, fmt.Errorf("failed to create session: %w", err)
	}
	s := &Session{c: c, done: make(chan struct{})}
	if err := json.Unmarshal(out, s); err != nil {
		return nil, fmt.Errorf("failed to create session: %w", err)
	}
	s.renewed.Store(&asked)
	s.valid, s.stop = context.WithCancelCause(context.Background())
	go s.renew()
	return s, nil
}

// healthyServer names a server of the datacenter that the client asks.
func (c *Client) healthyServer() (string, error) {
	out, err := c.Do(http.MethodGet, "/v1/health/service/consul", url.Values{"passing": {""}}, nil)
	if err != nil {
		return "", err
	}
	var servers []struct{ Node struct{ Node string } }
	if err := json.Unmarshal(out, &servers); err != nil {
		return "", err
	}
	if len(servers) == 0 {
		return "", errors.New("no server of the datacenter is healthy")
	}
	return servers[0].Node.Node, nil
}

// renew keeps the session through any outage. Only a holder has a reason to give up earlier.
func (s *Session) renew() {
	defer close(s.done)
	for wait := renewalInterval; sleep.For(s.valid, wait); {
		asked := time.Now()
		request, cancel := context.WithTimeout(s.valid, sessionSafe)
		_, _, err := s.c.whole(request, http.MethodPut, "/v1/session/renew/"+s.ID, nil, nil)
		cancel()
		switch {
		case err == nil:
			s.renewed.Store(&asked)
			wait = renewalInterval - time.Since(asked)
		case missing(err):
			s.stop(errInvalidated)
			return
		default:
			wait = renewalRetry - time.Since(asked)
		}
	}
}

// Lease returns how much longer a holder may work without another renewal.
func (s *Session) Lease() time.Duration { return sessionSafe - time.Since(*s.renewed.Load()) }

// awaitLease waits until enough of the lease is left to begin work. After an outage, that takes a renewal.
func (s *Session) awaitLease(ctx context.Context) error {
	for late := time.Now().Add(sessionTTL); s.Lease() < sessionSafe/2; {
		if time.Now().After(late) || !sleep.For(ctx, renewalRetry/10) {
			return ErrNotRenewed
		}
	}
	return nil
}

// End ends the session, and frees what it holds.
func (s *Session) End() error {
	s.stop(nil)
	<-s.done
	return s.c.Put("/v1/session/destroy/"+s.ID, nil, nil)
}

// missing tells whether the error says that there is no such thing.
func missing(err error) bool {
	var s *StatusError
	return errors.As(err, &s) && s.Code == http.StatusNotFound
}
