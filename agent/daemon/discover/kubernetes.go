package discover

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"concord/transport/network"
)

const (
	// portAnnotation on a pod has the number or the name of the port to join.
	portAnnotation = "consul.hashicorp.com/auto-join-port"
	// pageSize is how many pods are asked for at once, and maxPages how often.
	pageSize, maxPages = 500, 100
	// maxAnswer bounds an answer of the API server, in bytes.
	maxAnswer = 32 << 20
	// askTime bounds a request to it, with a login.
	askTime = 20 * time.Second
)

// pod is the part of a pod that matters here.
type pod struct {
	Metadata struct {
		Name        string
		Annotations map[string]string
	}
	Spec struct {
		Containers []struct {
			Ports []struct {
				Name                    string
				ContainerPort, HostPort int
			}
		}
	}
	Status struct{ Phase, PodIP, HostIP string }
}

// page is a part of a list of pods.
type page struct {
	Metadata struct{ Continue string } // where the next one begins; empty: this is the last
	Items    []pod
}

// fromKubernetes returns the addresses of running pods, or those of their hosts. A pod with a wrong annotation must not
// hide the others: it is left out, and the error names the first such pod.
func fromKubernetes(ctx context.Context, n network.Network, args arguments) (out []string, err error) {
	onHost := false
	if text := args["host_network"]; text != "" {
		if onHost, err = strconv.ParseBool(text); err != nil {
			return nil, fmt.Errorf("host_network is true or false, not %q", text)
		}
	}
	var wrong error
	err = list(ctx, n, args, func(pods []pod) bool {
		for _, p := range pods {
			addr, err := p.address(onHost)
			if wrong = cmp.Or(wrong, err); addr != "" {
				out = append(out, addr)
			}
		}
		return len(out) < maxAddresses
	})
	if err = cmp.Or(err, wrong); len(out) == 0 && err == nil {
		err = fmt.Errorf("no running pod in the namespace %s matches: choose another namespace with namespace=NAME",
			namespace(args))
	}
	return out, err
}

// namespace is where the pods are. Clusters in two namespaces must not become one, so there is always a single one.
func namespace(args arguments) string { return cmp.Or(args["namespace"], "default") }

// server says how to reach the API server: that of a kubeconfig, or for a program in a pod that of its cluster.
func server(path string) (*rest.Config, error) {
	if path == "" {
		if c, err := rest.InClusterConfig(); err == nil {
			return c, nil
		}
	}
	files := clientcmd.NewDefaultClientConfigLoadingRules() // those of KUBECONFIG, or the usual one
	files.ExplicitPath = path
	c, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(files, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	return c, nil
}

// list asks for the pods that the arguments select, page by page, as long as take wants more.
func list(ctx context.Context, n network.Network, args arguments, take func([]pod) (more bool)) error {
	c, err := server(args["kubeconfig"])
	if err != nil {
		return err
	}
	c.Timeout = askTime
	if n != nil { // the library shares its transports only without a dialer
		c.Dial = network.Dialer{Network: n}.DialContext
	}
	client, err := rest.HTTPClientFor(c)
	if err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	defer client.CloseIdleConnections()
	base, _, err := rest.DefaultServerUrlFor(c)
	if err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	at := base.JoinPath("api/v1/namespaces", url.PathEscape(namespace(args)), "pods")
	query := url.Values{"limit": {strconv.Itoa(pageSize)}}
	for parameter, arg := range map[string]string{"labelSelector": "label_selector", "fieldSelector": "field_selector"} {
		if args[arg] != "" {
			query.Set(parameter, args[arg])
		}
	}
	for range maxPages {
		at.RawQuery = query.Encode()
		p, err := fetch(ctx, client, at.String(), namespace(args))
		if err != nil || !take(p.Items) || p.Metadata.Continue == "" {
			return err
		}
		query.Set("continue", p.Metadata.Continue)
	}
	return fmt.Errorf("the list has more than %d pages of pods: choose fewer with label_selector", maxPages)
}

// fetch asks for one page.
func fetch(ctx context.Context, client *http.Client, at, namespace string) (*page, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer))
	if resp.StatusCode != http.StatusOK {
		var why struct{ Message string }
		_ = body.Decode(&why) // a proxy may have answered
		advice := map[int]string{
			http.StatusUnauthorized: ": it could not authenticate the kubeconfig's user or the agent's service account",
			http.StatusForbidden: ": " +
				"the agent's service account must be allowed to list pods in the namespace " + namespace,
		}[resp.StatusCode]
		return nil, fmt.Errorf("the Kubernetes API server responded with %s (%.500s)%s", resp.Status,
			cmp.Or(why.Message, "without a reason"), advice)
	}
	var out page
	if err := body.Decode(&out); err != nil {
		return nil, fmt.Errorf("list of pods: %w", err)
	}
	return &out, nil
}

// address is where the pod is joined; empty: it does not run.
func (p *pod) address(onHost bool) (string, error) {
	addr, kind := p.Status.PodIP, "port"
	if onHost {
		addr, kind = p.Status.HostIP, "hostPort"
	}
	if p.Status.Phase != "Running" || addr == "" {
		return "", nil
	}
	wanted := p.Metadata.Annotations[portAnnotation]
	if wanted == "" {
		return addr, nil
	}
	port, _ := strconv.Atoi(wanted)
	for _, c := range p.Spec.Containers {
		for _, named := range c.Ports {
			if named.Name == wanted && onHost {
				port = named.HostPort
			} else if named.Name == wanted {
				port = named.ContainerPort
			}
		}
	}
	if port <= 0 || port > math.MaxUint16 {
		return "", fmt.Errorf("the annotation %s of the pod %s is %q, but the pod has no such %s", portAnnotation,
			p.Metadata.Name, wanted, kind)
	}
	return net.JoinHostPort(addr, strconv.Itoa(port)), nil
}
