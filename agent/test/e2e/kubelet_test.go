//go:build system && linux

package e2e

import (
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// ofChart is the namespace of the chart, in the paths of the API.
const ofChart = "/namespaces/concord/"

// kubelet runs the pods that Kubernetes makes of the chart, without containers. Each pod has a network of its own, and
// its agent gets the arguments, the variables and the files of the pod. Only the folders are others.
type kubelet struct {
	*kube
	t      *testing.T
	agents map[string]*testcluster.Agent // by the UID of the pod
	hosts  string                        // a file that stands for the DNS of Kubernetes
}

type kubeProbe struct{ HTTPGet struct{ Path, Port string } }

type kubePod struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct {
		NodeName   string
		Containers []struct {
			Args []string
			Env  []struct {
				Name      string
				ValueFrom struct {
					FieldRef        struct{ FieldPath string }
					ConfigMapKeyRef struct{ Name, Key string }
				}
			}
			Ports []struct {
				Name          string
				ContainerPort int
			}
			VolumeMounts                                []struct{ Name, MountPath string }
			StartupProbe, LivenessProbe, ReadinessProbe kubeProbe
		}
		Volumes []struct {
			Name                  string
			ConfigMap             struct{ Name string }
			Secret                struct{ SecretName string }
			PersistentVolumeClaim struct{ ClaimName string }
		}
	}
	Status struct {
		Conditions []struct{ Type, Status string }
	}
}

func (p *kubePod) ready() bool {
	return slices.Contains(p.Status.Conditions, struct{ Type, Status string }{"Ready", "True"})
}

func (k *kube) pods(t *testing.T, namespace string) []kubePod {
	var list struct{ Items []kubePod }
	k.must(t, "GET", "/api/v1/namespaces/"+namespace+"/pods", nil, &list)
	return list.Items
}

func (k *kube) chart(t *testing.T) {
	for _, args := range [][]string{{"kube-scheduler"}, {"kube-controller-manager",
		"--controllers=statefulset,daemonset,serviceaccount,endpointslice,disruption,persistentvolume-binder"}} {
		background(t, args[0], append(args[1:], "--kubeconfig="+os.Getenv("KUBECONFIG"), "--leader-elect=false",
			"--secure-port=0")...)
	}
	for i := range 3 {
		name := fmt.Sprint("node-", i)
		k.must(t, "POST", "/api/v1/nodes", object{
			"metadata": object{"name": name, "labels": object{"kubernetes.io/hostname": name}},
			"status":   object{"capacity": object{"cpu": "8", "memory": "32Gi", "pods": "100"}}}, nil)
		k.must(t, "POST", "/api/v1/persistentvolumes", object{"metadata": object{"name": name}, "spec": object{
			"capacity": object{"storage": "10Gi"}, "accessModes": []string{"ReadWriteOnce"},
			"hostPath": object{"path": "/" + name}}}, nil)
	}
	k.must(t, "POST", "/api/v1"+ofChart+"secrets", object{"metadata": object{"name": "keys"},
		"stringData": object{"gossip.hcl": `encrypt = "` + firstKey + `"`}}, nil)
	command(t, "helm", "install", "concord", "../../../deploy/helm", "--namespace=concord", "--set=secret=keys")

	l := &kubelet{kube: k, t: t, agents: map[string]*testcluster.Agent{}, hosts: putFile(t, "/run/hosts", "")}
	command(t, "mount", "--bind", l.hosts, "/etc/hosts")
	l.awaitAll(3)
	nodes := map[string]int{}
	for _, pod := range k.pods(t, "concord") {
		nodes[pod.Metadata.Name[:len("concord-server")]+" on "+pod.Spec.NodeName]++
		self := testcluster.Get[struct{ Stats map[string]object }](l.agents[pod.Metadata.UID], "/v1/agent/self")
		require.Equal(t, "true", self.Stats["serf_lan"]["encrypted"], "the agent has read the secret")
	}
	require.Len(t, nodes, 6, "each node has a server and a client agent")
	if *longPlatforms {
		l.replaces()
	}
	l.shrinks()
	k.resizesWhileDown(t)

	k.apply(t, "--namespace=strict", "-f", "../../../deploy/kubernetes/concord.yaml")
	seldom(t, "the policy restricted admits servers, and refuses clients for their port only", func() string {
		var events struct{ Items []struct{ Message string } }
		k.must(t, "GET", "/api/v1/namespaces/strict/events?fieldSelector=reason=FailedCreate", nil, &events)
		refused := slices.ContainsFunc(events.Items, func(e struct{ Message string }) bool {
			return strings.HasSuffix(e.Message, `"restricted:latest": hostPort (container "client" uses hostPort 8500)`)
		})
		if pods := len(k.pods(t, "strict")); pods != 3 || !refused {
			return fmt.Sprint(pods, " pods, ", events)
		}
		return ""
	})
	k.admitsTheRecovery(t)
}

// addresses are those of a service of the chart that are ready.
func (l *kubelet) addresses(service string) (all []string) {
	var slices struct {
		Items []struct {
			Endpoints []struct {
				Addresses  []string
				Conditions struct{ Ready bool }
			}
		}
	}
	l.must(l.t, "GET", "/apis/discovery.k8s.io/v1"+ofChart+"endpointslices?labelSelector=kubernetes.io/service-name="+
		service, nil, &slices)
	for _, slice := range slices.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				all = append(all, e.Addresses...)
			}
		}
	}
	return all
}

// await works as the kubelet of all nodes until nothing is missing.
func (l *kubelet) await(what string, missing func() string) {
	seldom(l.t, what, func() string {
		servers, names := l.addresses("concord-server"), "127.0.0.1 localhost\n"
		for _, address := range servers {
			names += address + " concord-server\n"
		}
		if old, _ := os.ReadFile(l.hosts); string(old) != names {
			putFile(l.t, l.hosts, names)
		}
		for _, pod := range l.pods(l.t, "concord") {
			l.sync(&pod, len(servers) >= 2)
		}
		return missing()
	})
}

// awaitAll waits until Kubernetes is content, and the agents are one cluster.
func (l *kubelet) awaitAll(servers int) {
	l.await("all pods are ready", func() string {
		var set, daemons, budget struct {
			Metadata struct{ Generation int }
			Status   struct{ ObservedGeneration, ReadyReplicas, UpdatedReplicas, NumberReady, DisruptionsAllowed int }
		}
		l.must(l.t, "GET", "/apis/apps/v1"+ofChart+"statefulsets/concord-server", nil, &set)
		l.must(l.t, "GET", "/apis/apps/v1"+ofChart+"daemonsets/concord-client", nil, &daemons)
		l.must(l.t, "GET", "/apis/policy/v1"+ofChart+"poddisruptionbudgets/concord-server", nil, &budget)
		got := []int{set.Metadata.Generation - set.Status.ObservedGeneration, set.Status.ReadyReplicas,
			set.Status.UpdatedReplicas, daemons.Status.NumberReady, budget.Status.DisruptionsAllowed,
			len(l.addresses("concord"))}
		if want := []int{0, servers, servers, 3, 1, servers}; !slices.Equal(got, want) {
			return fmt.Sprint(got, ", want ", want)
		}
		return ""
	})
	l.any().WaitFor(l.t, "healthy nodes", "/v1/health/state/passing", 3+servers)
}

// any is the agent of a pod.
func (l *kubelet) any() *testcluster.Agent { return l.agents[l.pods(l.t, "concord")[0].Metadata.UID] }

// sync brings a pod one step further. Agents start when the servers have a name, which saves them tries.
func (l *kubelet) sync(pod *kubePod, named bool) {
	path, p := "/api/v1"+ofChart+"pods/"+pod.Metadata.Name, l.agents[pod.Metadata.UID]
	switch c := &pod.Spec.Containers[0]; {
	case pod.Spec.NodeName == "":
	case p == nil:
		p = l.prepare(pod)
		l.agents[pod.Metadata.UID] = p
		l.must(l.t, "PATCH", path+"/status", object{"status": object{"phase": "Running", "podIP": p.Host}}, nil)
	case pod.Metadata.DeletionTimestamp != "":
		p.Stop(syscall.SIGTERM)
		command(l.t, "ip", "link", "delete", "pod-"+p.Host)
		l.must(l.t, "DELETE", path+"?gracePeriodSeconds=0", nil, nil)
	case p.Cmd == nil && named:
		p.Start()
	case p.Cmd != nil && !pod.ready():
		for _, probe := range []kubeProbe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			require.Equal(l.t, "http", probe.HTTPGet.Port)
			if status, _, _, _ := p.Try("GET", probe.HTTPGet.Path, nil); status != 200 {
				return
			}
		}
		l.must(l.t, "PATCH", path+"/status",
			object{"status": object{"conditions": []object{{"type": "Ready", "status": "True"}}}}, nil)
	}
}

// prepare gives a pod its network and its files.
func (l *kubelet) prepare(pod *kubePod) *testcluster.Agent {
	c, address := &pod.Spec.Containers[0], fmt.Sprint("10.9.0.", 10+len(l.agents))
	command(l.t, "sh", "-ec", `ip netns add $0; ip link add pod-$0 up master lan type veth peer eth0 netns $0
		ip -n $0 link set lo up; ip -n $0 link set eth0 up; ip -n $0 address add $0/24 dev eth0`, address)
	p := testcluster.NewAgentAt(l.t, pod.Metadata.Name, address, testcluster.Ports{}, nil)
	p.Binary, p.Under, p.Args = l.concord, []string{"ip", "netns", "exec", address}, nil
	for _, port := range c.Ports {
		if port.Name == "http" {
			p.HTTP = port.ContainerPort
		}
	}
	var pairs []string
	fields := map[string]string{"status.podIP": address, "metadata.name": p.Name, "spec.nodeName": pod.Spec.NodeName}
	for _, e := range c.Env {
		value := fields[e.ValueFrom.FieldRef.FieldPath]
		if ref := e.ValueFrom.ConfigMapKeyRef; ref.Name != "" {
			var source struct{ Data map[string]string }
			l.must(l.t, "GET", "/api/v1"+ofChart+"configmaps/"+ref.Name, nil, &source)
			value = source.Data[ref.Key]
		}
		pairs = append(pairs, "$("+e.Name+")", value)
	}
	folders := l.volumes(pod)
	for _, m := range c.VolumeMounts {
		pairs = append(pairs, m.MountPath, folders[m.Name])
	}
	for _, arg := range c.Args {
		p.Args = append(p.Args, strings.NewReplacer(pairs...).Replace(arg))
	}
	return p
}

// volumes returns a folder for each, by its name.
func (l *kubelet) volumes(pod *kubePod) map[string]string {
	folders := map[string]string{}
	for _, v := range pod.Spec.Volumes {
		dir := l.t.TempDir()
		var source struct{ Data map[string]string }
		switch {
		case v.PersistentVolumeClaim.ClaimName != "":
			dir = "/run/" + v.PersistentVolumeClaim.ClaimName
		case v.ConfigMap.Name != "":
			l.must(l.t, "GET", "/api/v1"+ofChart+"configmaps/"+v.ConfigMap.Name, nil, &source)
		case v.Secret.SecretName != "":
			l.must(l.t, "GET", "/api/v1"+ofChart+"secrets/"+v.Secret.SecretName, nil, &source)
			for name, encoded := range source.Data {
				text, err := base64.StdEncoding.DecodeString(encoded)
				require.NoError(l.t, err)
				source.Data[name] = string(text)
			}
		}
		for name, text := range source.Data {
			putFile(l.t, dir+"/"+name, text)
		}
		folders[v.Name] = dir
	}
	return folders
}

// replaces: servers come back at other addresses, one at a time after an upgrade, and after they all were deleted.
func (l *kubelet) replaces() {
	t := l.t
	l.any().Must("PUT", "/v1/kv/kept", "yes")
	settled := func(pods int) {
		l.await("new pods", func() string {
			if len(l.agents) < pods {
				return fmt.Sprint(len(l.agents), " of ", pods)
			}
			return ""
		})
		l.awaitAll(3)
		require.Equal(t, "yes", string(l.any().Must("GET", "/v1/kv/kept?raw&consistent", nil)))
	}
	command(t, "helm", "upgrade", "concord", "../../../deploy/helm", "--namespace=concord", "--reuse-values",
		`--set=server.config=log_level = "debug"`)
	settled(9)

	evict := func(name string) error {
		return l.try("POST", "/api/v1"+ofChart+"pods/"+name+"/eviction",
			object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}}, nil)
	}
	require.NoError(t, evict("concord-server-0"))
	require.ErrorContains(t, evict("concord-server-1"), "disruption budget")
	settled(10)

	l.must(t, "DELETE", "/api/v1"+ofChart+"pods?labelSelector=app.kubernetes.io/component=server", nil, nil)
	settled(13)
}
