package agenttest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"concord/agent/test/memnet"
)

// Clients wait at all agents, and others write, while a token goes or its policy changes. What is written after that
// reaches none of them.
func TestLosingPermissionWhileWaiting(t *testing.T) {
	t.Parallel()
	const allows = `key_prefix "waits" { policy = "read" } service_prefix "waits" { policy = "read" }
		node_prefix "" { policy = "read" }`
	Run(t, func(w *World) {
		agents := underACLs(w)
		leader := agents[0]
		w.Net.Add(memnet.Rule{Delay: time.Millisecond}) // or else time would stand still while the writer writes
		for round := range 4 {
			name := fmt.Sprint("waits-", round)
			policy := leader.create("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, allows))
			token := leader.create("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name))
			leader.writeWaitedFor("open")
			for _, a := range agents { // a follower may not know the token yet
				a.awaitText("/v1/health/service/waits?stale&token="+token.SecretID, "open", true)
			}
			var all sync.WaitGroup
			lost := make(chan struct{})
			for _, a := range agents {
				a.startWaiting(&all, token.SecretID)
			}
			all.Go(func() { agents[1].writeSecretsOnce(lost) })
			time.Sleep(time.Duration(round/2) * 15 * time.Millisecond) // the clients are new, or have waited before
			if round%2 == 0 {
				leader.revoke(token)
			} else {
				leader.Put("/v1/acl/policy/"+policy.ID, fmt.Sprintf(`{"Name":%q,"Rules":""}`, name))
			}
			close(lost)
			all.Wait()
		}
	})
}

// writeWaitedFor puts a text into the key and the service that the clients wait for.
func (a *Agent) writeWaitedFor(text string) {
	for path, body := range map[string]string{"/v1/kv/waits": text, "/v1/catalog/register": fmt.Sprintf(
		`{"Node":"waits","Address":"192.0.2.8","Service":{"Service":"waits","Meta":{"text":%q}}}`, text)} {
		r := a.Try("PUT", path, body)
		assert.True(a.w, r.OK(), "PUT %s: %d %s", path, r.Status, r.Body)
	}
}

// writeSecretsOnce writes all the time. Once the readers have lost their permission, it writes a few secrets and ends.
func (a *Agent) writeSecretsOnce(lost <-chan struct{}) {
	for i, word, after := 0, "open", 0; after < 5 && !a.w.Failed(); i++ {
		select {
		case <-lost:
			word = "secret"
			after++
		default:
		}
		a.writeWaitedFor(fmt.Sprint(word, "-", i))
	}
}

// startWaiting starts a stream and blocking queries of each kind, which end when the token may not read any more.
func (a *Agent) startWaiting(all *sync.WaitGroup, token string) {
	all.Go(func() { assert.NoError(a.w, a.streamWhileAllowed(token), "a stream at %s", a.Name) })
	for _, path := range []string{"/v1/kv/waits?raw", "/v1/kv/waits?raw&stale", "/v1/kv/?recurse",
		"/v1/health/service/waits?", "/v1/health/service/waits?cached"} {
		for range 2 {
			all.Go(func() { assert.NoError(a.w, a.waitWhileAllowed(token, path), "%s at %s", path, a.Name) })
		}
	}
}

// waitWhileAllowed repeats a blocking query until the token may not read any more. It fails if it is shown a secret.
func (a *Agent) waitWhileAllowed(token, path string) error {
	for index := "1"; ; {
		r := a.as(token, "GET "+path+"&wait=20s&index="+index, "")
		switch index = r.Index(); {
		case strings.Contains(r.Body, "secret"):
			return fmt.Errorf("it shows %s", r.Body)
		case r.Status == http.StatusForbidden, r.Status == http.StatusNotFound, r.Body == "[]":
			return nil
		case !r.OK():
			return fmt.Errorf("%d %s", r.Status, r.Body)
		}
	}
}

// streamWhileAllowed is waitWhileAllowed for a stream.
func (a *Agent) streamWhileAllowed(token string) error {
	client := http.Client{Transport: a.HTTP.Transport, Timeout: time.Minute}
	resp, err := client.Get(a.URL("/v1/stream?read=/v1/kv/waits&read=/v1/health/service/waits&token=" + token))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	hidden := map[string]bool{}
	for lines := bufio.NewScanner(resp.Body); len(hidden) < 2; {
		if !lines.Scan() {
			return lines.Err()
		}
		data, found := strings.CutPrefix(lines.Text(), "data: ")
		if strings.Contains(data, "secret") {
			return fmt.Errorf("it shows %s", data)
		}
		if !found {
			continue
		}
		var event struct {
			Name, Error string
			Body        json.RawMessage
		}
		if err := json.Unmarshal([]byte(data), &event); err != nil {
			return err
		}
		if event.Error != "" || string(event.Body) == "[]" {
			hidden[event.Name] = true
		}
	}
	return nil
}
