//go:build system

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// follow repeats a blocking query until the token may not read any more. It returns what it must not have been shown.
func follow(a *testcluster.Agent, token, path string) (leak string, err error) {
	client := http.Client{Timeout: time.Minute}
	for index := "1"; ; {
		req, err := http.NewRequest("GET", fmt.Sprintf("http://%s:%d%s&wait=20s&index=%s", a.Host, a.HTTP, path, index), nil)
		if err != nil {
			return "", err
		}
		req.Header.Set("X-Consul-Token", token)
		resp, err := client.Do(req)
		if err != nil {
			return "", err
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		index = resp.Header.Get("X-Consul-Index")
		switch text := string(body); {
		case err != nil:
			return "", err
		case strings.Contains(text, "secret"):
			return fmt.Sprintf("%s at %s: %s", path, a.Name, text), nil
		case resp.StatusCode == http.StatusForbidden, resp.StatusCode == http.StatusNotFound, text == "[]":
			return "", nil
		case resp.StatusCode != http.StatusOK:
			return "", fmt.Errorf("%s at %s: %d %s", path, a.Name, resp.StatusCode, text)
		}
	}
}

// followStream has a stream until the token may not read any more. It returns what it must not have been shown.
func followStream(a *testcluster.Agent, token string) (leak string, err error) {
	const reads = "read=/v1/kv/waits&read=/v1/health/service/waits"
	req, err := http.NewRequest("GET", fmt.Sprintf("http://%s:%d/v1/stream?%s", a.Host, a.HTTP, reads), nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("X-Consul-Token", token)
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	hidden := map[string]bool{}
	for lines := bufio.NewScanner(resp.Body); len(hidden) < 2; {
		if !lines.Scan() {
			return "", lines.Err()
		}
		data, found := strings.CutPrefix(lines.Text(), "data: ")
		if strings.Contains(data, "secret") {
			return fmt.Sprintf("a stream at %s: %s", a.Name, data), nil
		}
		var event struct {
			Name, Error string
			Body        json.RawMessage
		}
		if found {
			err = json.Unmarshal([]byte(data), &event)
		}
		if err != nil {
			return "", err
		}
		if found && (event.Error != "" || string(event.Body) == "[]") {
			hidden[event.Name] = true
		}
	}
	return "", nil
}

// writesAllTheTime changes a key and a service, until it is told that their readers have lost the permission. From then
// on it writes secrets.
func writesAllTheTime(t *testing.T, a *testcluster.Agent, lost <-chan struct{}) {
	for i, word, after := 0, "open", 0; after < 5; i++ {
		select {
		case <-lost:
			word = "secret"
			after++
		default:
		}
		text := fmt.Sprint(word, "-", i)
		for path, body := range map[string]string{"/v1/kv/waits": text, "/v1/catalog/register": fmt.Sprintf(
			`{"Node":"waits","Address":"192.0.2.8","Service":{"Service":"waits","Meta":{"text":%q}}}`, text)} {
			status, out, err := withToken(a, managementToken, "PUT", path, body)
			if err != nil || status != http.StatusOK {
				t.Errorf("PUT %s: %d %s %v", path, status, out, err)
				return
			}
		}
	}
}

// losesPermissionWhileWaiting: clients wait at all agents, and others write, while a token goes or its policy changes.
// What is written after that reaches none of them.
func losesPermissionWhileWaiting(t *testing.T, agents []*testcluster.Agent) {
	const allows = `key_prefix \"waits\" {policy=\"read\"} service_prefix \"waits\" {policy=\"read\"} node_prefix \"\" {policy=\"read\"}`
	root := func(method, path, body string) (made struct{ ID, AccessorID, SecretID string }) {
		status, out, err := withToken(agents[0], managementToken, method, path, body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status, "%s %s: %s", method, path, out)
		_ = json.Unmarshal([]byte(out), &made)
		return made
	}
	for round := range 4 {
		name := fmt.Sprint("waits-", round)
		policy := root("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":"%s"}`, name, allows))
		token := root("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name))
		root("PUT", "/v1/kv/waits", "open")
		root("PUT", "/v1/catalog/register", `{"Node":"waits","Address":"192.0.2.8","Service":{"Service":"waits"}}`)
		for _, a := range agents { // a follower may not know the token yet
			testcluster.Eventually(t, "the token counts", func() string {
				status, out, err := withToken(a, token.SecretID, "GET", "/v1/health/service/waits?stale", "")
				if err != nil || status != http.StatusOK || !strings.Contains(out, "open") && !strings.Contains(out, "192.0.2.8") {
					return fmt.Sprint(a.Name, status, out, err)
				}
				return ""
			})
		}
		var all sync.WaitGroup
		lost := make(chan struct{})
		for _, a := range agents {
			all.Go(func() {
				if leak, err := followStream(a, token.SecretID); leak != "" || err != nil {
					t.Errorf("round %d: a token that may not read it any more is shown %s %v", round, leak, err)
				}
			})
			for _, path := range []string{"/v1/kv/waits?raw", "/v1/kv/waits?raw&stale", "/v1/kv/?recurse", "/v1/health/service/waits?",
				"/v1/health/service/waits?cached"} {
				for range 2 {
					all.Go(func() {
						if leak, err := follow(a, token.SecretID, path); leak != "" || err != nil {
							t.Errorf("round %d: a token that may not read it any more is shown %s %v", round, leak, err)
						}
					})
				}
			}
		}
		all.Go(func() { writesAllTheTime(t, agents[1], lost) })
		if round%2 == 0 {
			root("DELETE", "/v1/acl/token/"+token.AccessorID, "")
		} else {
			root("PUT", "/v1/acl/policy/"+policy.ID, fmt.Sprintf(`{"Name":%q,"Rules":""}`, name))
		}
		close(lost)
		all.Wait()
	}
}

// hidesNamesFromDNS: a name that the agent's token for DNS may not read does not exist.
func hidesNamesFromDNS(t *testing.T, agents []*testcluster.Agent) {
	names := map[string]uint16{"planted.service.consul.": dns.TypeA, "PLANTED.service.dc1.consul.": dns.TypeSRV,
		"planted.node.consul.": dns.TypeA, "7.2.0.192.in-addr.arpa.": dns.TypePTR, "_planted._tcp.service.consul.": dns.TypeSRV}
	for _, a := range agents {
		for _, token := range []string{"", "dddddddd-0000-4000-8000-00000000000d", managementToken, ""} {
			status, out, err := withToken(a, managementToken, "PUT", "/v1/agent/token/dns", fmt.Sprintf(`{"Token":%q}`, token))
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, status, out)
			for name, kind := range names {
				m := a.Lookup(name, kind)
				require.Equal(t, token == managementToken, len(m.Answer) > 0, "%s at %s for %q: %v", name, a.Name, token, m)
				require.Equal(t, token == managementToken, strings.Contains(m.String(), "192.0.2.7") || kind == dns.TypePTR &&
					strings.Contains(m.String(), "planted.node"), "%s", m)
			}
		}
	}
}
