package deploytest

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/config"
	"concord/agent/test/agenttest"
)

// kubernetes runs the pods of some manifests, on a single node for client agents.
type kubernetes struct {
	w *agenttest.World
	manifests
	// downtime is how long a deleted server is away, as for an image pull or a volume that moves.
	downtime time.Duration
	secret   map[string]string // the files of any Secret
	claims   map[string]string // the folders of the persistent volumes
	pods     map[int]*pod      // of the servers, by ordinal
	client   *pod
}

type pod struct {
	*agenttest.Agent
	template map[string]any
	probe    string
}

// install starts all pods, and waits until they are ready.
func install(w *agenttest.World, m manifests, downtime time.Duration, secret map[string]string) *kubernetes {
	k := &kubernetes{w: w, downtime: downtime, secret: secret, claims: map[string]string{}, pods: map[int]*pod{}}
	k.apply(m)
	k.client = k.create("node-0", m["DaemonSet/concord-client"].Spec.Template)
	k.client.Start()
	k.awaitReady()
	return k
}

func claimOf(ordinal int) string { return fmt.Sprint("data-concord-server-", ordinal) }

// create gives a pod a new address, its files and its arguments.
func (k *kubernetes) create(name string, template map[string]any) *pod {
	spec, a := specOf(k.w, template), k.w.NewAgent(name)
	c := spec.Containers[0]
	if k.secret != nil {
		a.Token = agenttest.RootToken
	}
	var pairs []string
	fields := map[string]string{"status.podIP": a.IP.String(), "metadata.name": name, "spec.nodeName": name}
	for _, e := range c.Env {
		ref := e.ValueFrom.ConfigMapKeyRef
		pairs = append(pairs, "$("+e.Name+")",
			cmp.Or(fields[e.ValueFrom.FieldRef.FieldPath], k.manifests["ConfigMap/"+ref.Name].Data[ref.Key]))
	}
	k.claims["data-"+name] = cmp.Or(k.claims["data-"+name], a.DataDir)
	folders := map[string]string{"data": k.claims["data-"+name]}
	for _, v := range spec.Volumes {
		switch folder := a.DataDir + "." + v.Name; {
		case v.ConfigMap.Name != "":
			folders[v.Name] = writeFiles(k.w, folder, k.manifests["ConfigMap/"+v.ConfigMap.Name].Data)
		case v.Secret.Name != "":
			folders[v.Name] = writeFiles(k.w, folder, k.secret)
		}
	}
	for _, m := range c.VolumeMounts {
		pairs = append(pairs, m.MountPath, folders[m.Name])
	}
	for _, arg := range c.Args[1:] {
		a.Flags = append(a.Flags, strings.NewReplacer(pairs...).Replace(arg))
	}
	return &pod{a, template, c.ReadinessProbe.HTTPGet.Path}
}

func writeFiles(w *agenttest.World, folder string, files map[string]string) string {
	require.NoError(w, os.MkdirAll(folder, 0o700))
	for name, text := range files {
		require.NoError(w, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	return folder
}

// start creates the pod of a server. One that refuses to start is left as it is: the kubelet would try in vain.
func (k *kubernetes) start(ordinal int) {
	p := k.create(fmt.Sprint("concord-server-", ordinal), k.servers().Spec.Template)
	k.pods[ordinal] = p
	k.publish()
	k.resume(p)
}

// resume starts the server of a pod, unless an init container still waits for one of some files.
func (k *kubernetes) resume(p *pod) {
	exists := func(test []string) bool {
		_, err := os.Stat(filepath.Join(k.claims["data-"+p.Name], test[1]))
		return err == nil
	}
	for _, c := range specOf(k.w, p.template).InitContainers {
		if !slices.ContainsFunc(regexp.MustCompile(`\[ -e (\S+) \]`).FindAllStringSubmatch(c.Command[2], -1), exists) {
			return
		}
	}
	if err := p.TryStart(); err != nil {
		k.w.Note(fmt.Sprint(p.Name, " does not start: ", err))
	}
}

// publish gives the headless Service the addresses of all servers.
func (k *kubernetes) publish() {
	var all []netip.Addr
	for _, p := range k.pods {
		all = append(all, p.IP)
	}
	k.w.Net.SetName(k.servers().Spec.ServiceName, all...)
}

// remove deletes the pods of servers, all at once.
func (k *kubernetes) remove(ordinals ...int) {
	var all sync.WaitGroup
	for _, i := range ordinals {
		if p := k.pods[i]; p != nil {
			rt, _, err := config.Load(p.Flags)
			require.NoError(k.w, err)
			all.Go(func() { p.terminate(rt.LeaveOnTerminate) })
			delete(k.pods, i)
		}
	}
	all.Wait()
	k.publish()
}

// terminate does what the agent does at SIGTERM. Soon afterwards, the pod's address is gone.
func (p *pod) terminate(leave bool) {
	if leave && p.Running() {
		ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
		defer cancel()
		_ = p.Process().Leave(ctx) // it exits in any case
	}
	p.Stop()
	time.Sleep(time.Second)
	p.Host.SetAddrs()
}

// ready is the readiness probe, which has no token.
func (p *pod) ready() bool { return p.Do(5*time.Second, "GET", p.probe, "", "X-Consul-Token", "").OK() }

func (k *kubernetes) unready() (n int) {
	for i := range k.servers().Spec.Replicas {
		if p := k.pods[i]; p == nil || !p.ready() {
			n++
		}
	}
	return n
}

func (k *kubernetes) awaitReady() {
	k.w.Helper()
	k.w.Within(patience, "ready servers", func() bool { return k.unready() == 0 })
	k.w.Within(patience, "a ready client agent", k.client.ready)
}

// replace deletes the pod of a server, and starts its successor after the downtime.
func (k *kubernetes) replace(ordinal int) {
	k.remove(ordinal)
	time.Sleep(k.downtime)
	k.start(ordinal)
}

// apply does what the controller of a StatefulSet with the policy Parallel does. It adds and deletes pods at once. Then
// it replaces those of another template, from the last one down to the partition, each when the one before is ready.
func (k *kubernetes) apply(m manifests) {
	k.manifests = m
	set := m.servers().Spec
	var surplus []int
	for i := range k.pods {
		if i >= set.Replicas {
			surplus = append(surplus, i)
		}
	}
	k.remove(surplus...)
	for i := range set.Replicas {
		if k.pods[i] == nil {
			k.start(i)
		}
	}
	for i := set.Replicas - 1; i >= set.UpdateStrategy.RollingUpdate.Partition; i-- {
		if !reflect.DeepEqual(k.pods[i].template, set.Template) {
			for _, later := range k.ordinals()[i+1:] {
				k.w.Within(patience, "a ready pod", k.pods[later].ready)
			}
			k.replace(i)
		}
	}
}

func (k *kubernetes) ordinals() (all []int) {
	for i := range k.servers().Spec.Replicas {
		all = append(all, i)
	}
	return all
}

// drain evicts each server in turn, as soon as the PodDisruptionBudget allows it.
func (k *kubernetes) drain() {
	budget := k.manifests["PodDisruptionBudget/concord-server"].Spec.MaxUnavailable
	for _, i := range k.ordinals() {
		k.w.Within(patience, "the budget", func() bool { return k.unready() < budget })
		k.replace(i)
	}
}
