//go:build system

package deploytest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"concord/agent/test/agenttest"
	"concord/internal/test/need"
)

// operator carries out the blocks of docs/guides/outage-kubernetes.md. Bash expands them into commands, and the
// operator does to the pods what Kubernetes would.
type operator struct {
	*kubernetes
	page      string
	values    []string // the arguments of the last upgrade
	dir       string   // the working directory
	forwarded *pod
	retained  map[string]bool // the claims whose volumes outlive them
	stopped   bool            // there is no StatefulSet
}

// recorders stand in for the programs. Each prints its words, and the name of a claim stands for its volume.
const recorders = `set -eu
record() { printf '%s\0' "$@"; printf '\1'; }
kubectl() { if [ "$1 $2" = "get pvc" ]; then echo "$3"; else record kubectl "$@"; fi; }
helm() { record helm "$@"; }
concord() { record concord "$@"; }
`

var secretFiles = map[string]string{"keys.hcl": fmt.Sprintf(`encrypt = "YSBnb3NzaXAga2V5IGZvciB0ZXN0cywgMzIgYnl0ZXM="
	acl { enabled = true, default_policy = "deny", tokens { initial_management = %q, agent = %[1]q } }`,
	agenttest.RootToken)}

// operate runs a test in a cluster with a gossip key and ACLs, where the key "data" is "precious".
func operate(t *testing.T, replicas int, test func(w *agenttest.World, o *operator)) {
	operateWith(t, secretFiles, replicas, test)
}

func operateWith(t *testing.T, secret map[string]string, replicas int, test func(w *agenttest.World, o *operator)) {
	t.Parallel()
	need.Programs(t, "helm", "bash")
	agenttest.Run(t, func(w *agenttest.World) {
		o := &operator{page: string(shipped(w, "docs/guides/outage-kubernetes.md")), dir: w.TempDir(),
			values: []string{fmt.Sprint("--set=secret=keys,server.replicas=", replicas)}, retained: map[string]bool{}}
		o.kubernetes = install(w, render(w, o.values...), 2*time.Second, secret)
		o.client.Put("/v1/kv/data", "precious")
		time.Sleep(10 * time.Second) // until gossip has spread the cluster's ID, which no endpoint shows
		test(w, o)
	})
}

// blocks returns those of a language in a text.
func blocks(text, language string) (all []string) {
	for _, found := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		all = append(all, found[1])
	}
	return all
}

func (o *operator) section(heading string) string {
	_, text, found := strings.Cut(o.page, "\n## "+heading+"\n")
	require.True(o.w, found, heading)
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// follow runs a block of a section, with the functions that the page defines, and returns the last output.
func (o *operator) follow(heading string, block int, variables ...string) (out string) {
	script := recorders
	for _, b := range blocks(o.page, "sh") {
		if strings.Contains(b, "() {") {
			script += b
		}
	}
	bash := exec.Command("bash", "-c", script+blocks(o.section(heading), "sh")[block]+"wait")
	bash.Env = variables
	for command := range strings.SplitSeq(strings.TrimSuffix(string(output(o.w, bash)), "\x00\x01"), "\x00\x01") {
		out = o.execute(strings.Split(command, "\x00"))
	}
	return out
}

func (o *operator) execute(words []string) (out string) {
	line := strings.Join(words, " ")
	o.w.Note(line)
	var last []string
	is := func(pattern string) bool {
		last = regexp.MustCompile("(?s)^" + pattern + "$").FindStringSubmatch(line)
		return last != nil
	}
	ordinal := func() int { n, _ := strconv.Atoi(last[1]); return n }
	switch {
	case is(`concord (.*) (\S+\.snap)`):
		return run(o.w, o.forwarded.Agent, append(strings.Fields(last[1]), filepath.Join(o.dir, last[2]))...)
	case is(`kubectl port-forward pod/concord-server-(\d) 8500`):
		o.forwarded = o.pods[ordinal()]
	case is(`kubectl exec daemonset/concord-client -- concord (.*)`):
		return run(o.w, o.client.Agent, strings.Fields(last[1])...)
	case is(`kubectl patch pv (\S+) -p .*"persistentVolumeReclaimPolicy": "Retain".*`):
		o.retained[last[1]] = true
	case is(`kubectl delete --ignore-not-found pvc/(?:\S+)-(\d) pod/concord-server-(\d)`) && last[1] == last[2]:
		require.True(o.w, o.retained[claimOf(ordinal())], "the volume would be deleted")
		o.remove(ordinal())
		delete(o.claims, claimOf(ordinal()))
		if !o.stopped {
			o.start(ordinal())
		}
	case is(`kubectl delete statefulset concord-server --cascade=foreground`):
		o.remove(o.ordinals()...)
		o.stopped = true
	case is(`kubectl run .* --overrides=(.*) -- .*`):
		return o.runPod(last[1], words[slices.Index(words, "--")+1:])
	case is(`kubectl cp -c snapshot (\S+) (\S+):/var/lib/concord/(\S+)`):
		text, err := os.ReadFile(filepath.Join(o.dir, last[1]))
		require.NoError(o.w, err)
		writeFiles(o.w, o.claims["data-"+last[2]], map[string]string{last[3]: string(text)})
	case is(`kubectl exec -c snapshot concord-server-(\d) -- mv (\S+) (\S+)`):
		volume := o.claims[claimOf(ordinal())]
		require.False(o.w, o.pods[ordinal()].Running(), "the server has not waited for its snapshot")
		require.NoError(o.w, os.Rename(filepath.Join(volume, last[2]), filepath.Join(volume, last[3])))
		o.resume(o.pods[ordinal()])
	case is(`helm upgrade concord deploy/helm --reuse-values(?: -f (\S+))?(?: --set (\S+))?`):
		if last[2] != "" {
			o.values = append(o.values, "--set="+last[2])
		}
		if last[1] != "" {
			o.values = append(o.values, "--values="+filepath.Join(o.dir, last[1]))
		}
		o.stopped = false
		o.apply(render(o.w, o.values...))
	default:
		o.w.Fatalf("the test does not know this command: %s", line)
	}
	return ""
}

// runPod runs a command of the image, with the volume that a manifest gives it.
func (o *operator) runPod(manifest string, args []string) string {
	var pod map[string]any
	require.NoError(o.w, yaml.Unmarshal([]byte(manifest), &pod))
	spec := specOf(o.w, pod)
	mount, volume := spec.Containers[0].VolumeMounts[0], spec.Volumes[0]
	require.Equal(o.w, volume.Name, mount.Name)
	require.Contains(o.w, o.claims, volume.Claim.Name)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], mount.MountPath, o.claims[volume.Claim.Name])
	}
	return run(o.w, o.w.NewAgent("recover"), args...)
}

// lose cuts servers off for good. Their volumes stay as they are, as on a node that may come back.
func (o *operator) lose(ordinals ...int) {
	for _, i := range ordinals {
		o.pods[i].Crash()
	}
	o.remove(ordinals...)
	time.Sleep(time.Minute)
}

// requireWhole demands one cluster of all servers, in which the client agent reads the key "data" and writes.
func (o *operator) requireWhole(data string) {
	o.w.Helper()
	o.w.Within(2*time.Minute, "the client agent", func() bool {
		return o.client.Try("GET", "/v1/kv/data?raw", "").Body == data
	})
	o.awaitReady()
	o.client.Put("/v1/kv/whole", time.Now().String())
	for _, p := range o.pods {
		require.Equal(o.w, o.client.Get("/v1/kv/whole?raw"), p.Get("/v1/kv/whole?raw"), p.Name)
	}
	o.w.Within(time.Minute, "no other servers, and no old addresses", func() bool {
		var peers, want []string
		o.client.JSON("/v1/status/peers", &peers)
		for _, p := range o.pods {
			want = append(want, p.IP.String()+":8300")
		}
		return slices.Equal(slices.Sorted(slices.Values(peers)), slices.Sorted(slices.Values(want)))
	})
}

const quorum = "Recover the surviving pods"

func TestPageRestoresABackup(t *testing.T) {
	operate(t, 3, func(_ *agenttest.World, o *operator) {
		o.follow("Reach a server", 0)
		o.follow("Take a backup", 0)
		o.client.Put("/v1/kv/data", "a mistake")
		o.follow("Restore a backup", 0)
		o.requireWhole("precious")

		o.lose(0, 1, 2)
		o.follow("Loss of all servers", 0)
		o.follow("Loss of all servers", 1)
		o.requireWhole("precious")
		require.NotContains(o.w, o.client.Log(), "is gone")
		o.follow("Loss of all servers", 2)
		o.requireWhole("precious")
	})
}

// Afterwards a lost server comes back with its old volume, and is fenced.
func TestPageRecoversOneSurvivor(t *testing.T) {
	operate(t, 3, func(w *agenttest.World, o *operator) {
		old := o.claims[claimOf(2)]
		o.lose(1, 2)
		o.follow("Reach a server", 0)
		o.follow(quorum, 0)
		require.Contains(w, o.follow(quorum, 2), "Last entry:")
		o.follow(quorum, 3)
		o.follow(quorum, 5)
		o.requireWhole("precious")

		o.claims[claimOf(2)] = old
		o.replace(2)
		w.Within(time.Minute, "the fence", func() bool { return !o.pods[2].Running() })
		require.ErrorContains(w, o.pods[2].TryStart(), "data directory aside")
		o.follow("Move a data directory aside", 1)
		o.requireWhole("precious")
	})
}

// Only the second survivor has the last write, and empty pods have taken the place of the lost servers.
func TestPageRecoversTwoSurvivors(t *testing.T) {
	operate(t, 5, func(w *agenttest.World, o *operator) {
		ids := []string{"ID0=" + o.pods[0].Process().ID(), "ID1=" + o.pods[1].Process().ID()}
		o.remove(0)
		w.Within(time.Minute, "a write", func() bool { return o.pods[1].Try("PUT", "/v1/kv/data", "newer").OK() })
		w.Within(time.Minute, "its entry", func() bool { return o.pods[1].Get("/v1/kv/data?raw&stale") == "newer" })
		o.lose(2, 3, 4)
		for _, i := range []int{2, 3, 4} {
			delete(o.claims, claimOf(i))
		}
		o.apply(o.manifests)
		time.Sleep(time.Minute)
		o.follow("Reach a server", 0)
		o.follow(quorum, 0)
		require.Contains(w, o.follow(quorum, 2), strings.TrimPrefix(ids[0], "ID0="))
		o.follow(quorum, 4, ids...)
		o.follow(quorum, 5)
		o.requireWhole("newer")
	})
}

func TestAllPodsMoveWithoutARecovery(t *testing.T) {
	operate(t, 3, func(_ *agenttest.World, o *operator) {
		o.lose(0, 1, 2)
		o.apply(o.manifests)
		o.requireWhole("precious")
	})
}

func TestPageReplacesTheDamagedOnlyServer(t *testing.T) {
	operate(t, 1, func(w *agenttest.World, o *operator) {
		o.follow("Reach a server", 0)
		o.follow("Take a backup", 0)
		o.remove(0)
		require.NoError(w, os.RemoveAll(filepath.Join(o.claims[claimOf(0)], "server", "raft")))
		o.start(0)
		require.False(w, o.pods[0].Running())
		o.page = strings.ReplaceAll(o.page, "\nset_aside 2\n", "\nset_aside 0\n")
		o.follow("Move a data directory aside", 1)
		w.Within(patience, "a ready server", o.pods[0].ready)
		o.follow("Reach a server", 0)
		o.follow("Restore a backup", 0)
		o.requireWhole("precious")
	})
}

// One server replaces three, without a backup, so nothing but the operator's word ties it to the old cluster.
func TestPageNamesTheReplacedCluster(t *testing.T) {
	t.Parallel()
	const heading = "Name the cluster that new servers replace"
	for name, secret := range map[string]map[string]string{"without ACLs": nil, "with ACLs": secretFiles} {
		t.Run(name, func(t *testing.T) {
			operateWith(t, secret, 3, func(w *agenttest.World, o *operator) {
				o.lose(0, 1, 2)
				o.values = append(o.values, "--set=server.replicas=1")
				o.page = strings.ReplaceAll(o.page, " --set server.snapshotImage=busybox", "")
				o.follow("Loss of all servers", 0)
				time.Sleep(2 * time.Minute)
				require.False(w, o.client.ready())

				text, pattern := o.client.Log(), `member of a cluster: cluster=(\S+)`
				if secret == nil {
					text, pattern = o.follow(heading, 0), `cluster_id = (\S+)`
				}
				id := regexp.MustCompile(pattern).FindStringSubmatch(text)
				require.NotNil(w, id, text)
				values := strings.Replace(blocks(o.section(heading), "yaml")[0], "CLUSTER_ID", id[1], 1)
				writeFiles(w, o.dir, map[string]string{"replaces.yaml": values})
				o.follow(heading, 1)
				o.awaitReady()
				o.pods[0].Put("/v1/kv/data", "new")
				o.requireWhole("new")
			})
		})
	}
}
