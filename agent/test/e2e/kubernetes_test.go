//go:build system && linux

package e2e

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const (
	kubeAPI   = "https://" + machineAddress + ":6443"
	kubeCA    = "/run/kube/apiserver.crt"
	kubeAdmin = "token-of-the-administrator"
)

// kube is a real API server of Kubernetes.
type kube struct {
	concord string
	client  *http.Client
}

func TestKubernetes(t *testing.T) {
	concord := ownMachine(t, "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "etcd", "helm")
	if concord == "" {
		return
	}
	k := startKube(t, concord)
	k.apply(t, "-f", "testdata/kubernetes.yaml")
	server := k.agent(t, "server-1", object{"server": true, "bootstrap_expect": 1, "acl": object{"enabled": true,
		"default_policy": "deny", "tokens": object{"initial_management": management, "agent": management}}})
	server.WaitFor(t, "the server", with(management, "/v1/catalog/nodes"), 1)
	t.Run("logins", func(t *testing.T) { k.logins(t, server) })
	t.Run("joins", func(t *testing.T) { k.joins(t, server) })
	t.Run("chart", k.chart)
}

func startKube(t *testing.T, concord string) *kube {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	signer := putFile(t, "/run/kube/accounts.key",
		string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	background(t, "etcd", "--data-dir=/run/etcd")
	background(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=/run/kube",
		"--advertise-address="+machineAddress, "--service-cluster-ip-range=10.96.0.0/24", "--authorization-mode=RBAC",
		"--token-auth-file="+putFile(t, "/run/kube/tokens", kubeAdmin+",admin,1,system:masters\n"),
		"--service-account-issuer="+kubeAPI, "--service-account-key-file="+signer,
		"--service-account-signing-key-file="+signer, "--enable-priority-and-fairness=false",
		"--disable-admission-plugins=TaintNodesByCondition")
	t.Setenv("KUBECONFIG", kubeconfig(t, "token: "+kubeAdmin))
	k := &kube{concord, &http.Client{Timeout: testcluster.Patience, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}} // it makes its certificate when it starts
	for _, path := range []string{"/readyz", "/api/v1/namespaces/default"} {
		seldom(t, "the API server", func() string {
			if err := k.try("GET", path, nil, nil); err != nil {
				return err.Error()
			}
			return ""
		})
	}
	return k
}

// kubeconfig writes such a file for a user.
func kubeconfig(t *testing.T, user string) string {
	return putFile(t, t.TempDir()+"/config", fmt.Sprintf(`current-context: here
contexts: [{name: here, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: %s}}]
users: [{name: u, user: {%s}}]`, kubeAPI, kubeCA, user))
}

// try asks the API server as its administrator.
func (k *kube) try(method, path string, body, answer any) error {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	req, err := http.NewRequest(method, kubeAPI+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+kubeAdmin)
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := k.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err != nil || resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s: %s %v", method, path, resp.Status, text, err)
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(text, answer)
}

func (k *kube) must(t *testing.T, method, path string, body, answer any) {
	t.Helper()
	require.NoError(t, k.try(method, path, body, answer))
}

// apply lets the API server check the fields.
func (k *kube) apply(t *testing.T, args ...string) {
	command(t, "kubectl", append([]string{"apply", "--server-side", "--validate=strict"}, args...)...)
}

// token is one of a service account, as a pod gets it.
func (k *kube) token(t *testing.T, namespace, account string, audiences ...string) string {
	var request struct{ Status struct{ Token string } }
	k.must(t, "POST", "/api/v1/namespaces/"+namespace+"/serviceaccounts/"+account+"/token",
		object{"spec": object{"audiences": audiences}}, &request)
	return request.Status.Token
}

func (k *kube) agent(t *testing.T, name string, config object, env ...string) *testcluster.Agent {
	p := testcluster.NewAgent(t, name, config)
	p.Binary, p.Env = k.concord, env
	p.Start()
	return p
}

func (k *kube) logins(t *testing.T, server *testcluster.Agent) {
	ca, err := os.ReadFile(kubeCA)
	require.NoError(t, err)
	for method, account := range map[string]string{"pods": "reviewer", "weak": "web"} {
		server.Must("PUT", with(management, "/v1/acl/auth-method"), object{"Name": method, "Type": "kubernetes",
			"Config": object{"Host": kubeAPI, "CACert": string(ca), "ServiceAccountJWT": k.token(t, "shop", account)}})
		server.Must("PUT", with(management, "/v1/acl/binding-rule"), object{"AuthMethod": method, "BindType": "service",
			"BindName": "${serviceaccount.name}", "Selector": "serviceaccount.namespace == shop"})
	}
	deleted := k.token(t, "shop", "deleted")
	k.must(t, "DELETE", "/api/v1/namespaces/shop/serviceaccounts/deleted", nil, nil)
	web := k.token(t, "shop", "web")
	parts := strings.Split(web, ".")
	parts[1] = base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"iss": %q}`, kubeAPI))
	for _, c := range []struct {
		method, token string
		status        int
		want          string
	}{
		{"pods", web, 200, `"ServiceName":"web"`},
		{"pods", k.token(t, "shop", "renamed"), 200, `"ServiceName":"billing"`},
		{"pods", k.token(t, "default", "default"), 403, "Permission denied"},
		{"pods", k.token(t, "shop", "web", "vault"), 500, "token audiences"},
		{"pods", strings.Join(parts, "."), 500, "lookup failed"},
		{"pods", deleted, 500, "not found"},
		{"weak", web, 500, `User "system:serviceaccount:shop:web" cannot create resource "tokenreviews"`},
	} {
		seldom(t, c.want, func() string { // new roles take a moment
			status, _, out, err := server.Try("POST", "/v1/acl/login",
				object{"AuthMethod": c.method, "BearerToken": c.token})
			if status != c.status || !strings.Contains(string(out), c.want) {
				return fmt.Sprint(status, " ", string(out), err)
			}
			return ""
		})
	}
}

// pod makes a pod in the namespace default. With an address it runs.
func (k *kube) pod(t *testing.T, name, address, port string) {
	const pods = "/api/v1/namespaces/default/pods"
	k.must(t, "POST", pods, object{"metadata": object{"name": name, "labels": object{"app": "concord"},
		"annotations": object{"consul.hashicorp.com/auto-join-port": port}},
		"spec": object{"schedulerName": "none", "automountServiceAccountToken": false,
			"containers": []object{{"name": "c", "image": "concord"}}}}, nil)
	if address != "" {
		k.must(t, "PATCH", pods+"/"+name+"/status", object{"status": object{"phase": "Running", "podIP": address}}, nil)
	}
}

// joins: the server is the last of more pods than a page has. The account may list the pods of one namespace only.
func (k *kube) joins(t *testing.T, server *testcluster.Agent) {
	for i := range 510 {
		address := ""
		if i%50 == 0 || *longPlatforms {
			address = fmt.Sprintf("127.1.%d.%d", i/250, i%250+1) // where no agent is
		}
		k.pod(t, fmt.Sprint("other-", i), address, "")
	}
	k.pod(t, "mistyped", "127.0.0.1", "gossip")
	k.pod(t, "server", "127.0.0.1", fmt.Sprint(server.LAN))

	const account = "/run/secrets/kubernetes.io/serviceaccount/"
	token := k.token(t, "default", "default")
	file := putFile(t, account+"token", token)
	require.NoError(t, os.Symlink(kubeCA, account+"ca.crt"))
	const version = "client.authentication.k8s.io/v1"
	credential := putFile(t, "/run/kube/credential",
		fmt.Sprintf(`{"kind": "ExecCredential", "apiVersion": %q, "status": {"token": %q}}`, version, token))
	join := func(name, args string) *testcluster.Agent {
		return k.agent(t, name, object{"retry_join": []string{"provider=k8s " + args}, "retry_interval": "2s"},
			"KUBECONFIG=", "KUBERNETES_SERVICE_HOST="+machineAddress, "KUBERNETES_SERVICE_PORT=6443")
	}
	for name, args := range map[string]string{
		"in-a-pod":   `label_selector="app=concord"`,
		"token-file": "kubeconfig=" + kubeconfig(t, "tokenFile: "+file),
		"exec": "kubeconfig=" + kubeconfig(t,
			"exec: {command: cat, args: ["+credential+"], interactiveMode: Never, apiVersion: "+version+"}"),
	} {
		p := join(name, args)
		p.WaitForLeader()
		logs(t, p, "of the pod mistyped is")
	}
	logs(t, join("elsewhere", "namespace=shop"), "system:serviceaccount:default:default")
	logs(t, join("misspelt", `label_selector="app in concord"`), "unable to parse requirement")
}
