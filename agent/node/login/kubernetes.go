package login

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
)

// kubernetesMethod asks the API server of a Kubernetes cluster whose token a client has.
type kubernetesMethod struct {
	*kubernetesSettings
	client *http.Client
}

// reach asks nobody: the API server may come up later.
func (*kubernetesSettings) reach(context.Context) error { return nil }

func (s *kubernetesSettings) open(ctx context.Context, _ *memory) (method, error) {
	return &kubernetesMethod{s, client(ctx, s.CACert)}, nil
}

// serviceName is the annotation of a service account whose pods belong to a service with another name.
const serviceName = "consul.hashicorp.com/service-name"

// tokenReview is the part that we need of an object of authentication.k8s.io/v1.
type tokenReview struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Spec       struct {
		Token string `json:"token"`
	} `json:"spec"`
	Status struct {
		Authenticated bool   `json:"authenticated"`
		Error         string `json:"error"`
		User          struct {
			Username string `json:"username"`
			UID      string `json:"uid"`
		} `json:"user"`
	} `json:"status"`
}

func (m *kubernetesMethod) identify(ctx context.Context, _ time.Time, proof *Proof) (*Identity, error) {
	token := strings.TrimSpace(proof.Bearer)
	if _, err := jwt.ParseSigned(token, anyAlgorithm); err != nil { // else the API server would have to say so
		return nil, fmt.Errorf("failed to parse and validate JWT: %w", err)
	}
	review := tokenReview{APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview"}
	review.Spec.Token = token
	if err := m.ask(ctx, "/apis/authentication.k8s.io/v1/tokenreviews", &review, &review); err != nil {
		return nil, err
	}
	if e := review.Status.Error; e != "" {
		return nil, fmt.Errorf("lookup failed: %s", e)
	}
	if !review.Status.Authenticated {
		return nil, errors.New("lookup failed: service account jwt not valid")
	}
	parts := strings.Split(review.Status.User.Username, ":")
	if len(parts) != 4 || parts[0] != "system" || parts[1] != "serviceaccount" || slices.Contains(parts, "") {
		return nil, errors.New("lookup failed: unexpected username format")
	}
	namespace, name := parts[2], parts[3]
	var account struct {
		Metadata struct {
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	path := "/api/v1/namespaces/" + url.PathEscape(namespace) + "/serviceaccounts/" + url.PathEscape(name)
	if err := m.ask(ctx, path, nil, &account); err != nil {
		return nil, fmt.Errorf("annotation lookup failed: %w", err)
	}
	if other := account.Metadata.Annotations[serviceName]; other != "" {
		name = other
	}
	return byServiceAccount(namespace, name, review.Status.User.UID), nil
}

// server is the URL of the API server; empty: Host is invalid. The rule is that of rest.DefaultServerURL, whose package
// would link client-go into the simulator.
func (s *kubernetesSettings) server() string {
	base, isURL := s.Host, strings.Contains(s.Host, "://")
	if !isURL {
		base = "https://" + base
	}
	base = strings.TrimSuffix(base, "/")
	if u, err := url.Parse(base); err != nil || u.Host == "" || !isURL && u.Path != "" {
		return ""
	}
	return base
}

// ask sends a request to the API server: POST with a body, or GET without one.
func (m *kubernetesMethod) ask(ctx context.Context, path string, body, answer any) error {
	verb, text := http.MethodGet, []byte(nil)
	if body != nil {
		verb = http.MethodPost
		text, _ = json.Marshal(body)
	}
	r, err := http.NewRequestWithContext(ctx, verb, m.server()+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+m.ServiceAccountJWT)
	r.Header.Set("Content-Type", "application/json")
	resp, err := m.client.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusTooManyRequests:
		return ErrBusy
	case resp.StatusCode/100 != 2:
		var why struct{ Message string }
		_ = json.NewDecoder(resp.Body).Decode(&why) // a proxy may have answered
		return fmt.Errorf("the Kubernetes API server responded with %s to %s %s: %s",
			resp.Status, verb, path, why.Message)
	}
	return json.NewDecoder(resp.Body).Decode(answer)
}
