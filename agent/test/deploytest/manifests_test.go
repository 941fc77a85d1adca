package deploytest

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// object is what the tests read of an object of Kubernetes, whatever its kind.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas       int
		MaxUnavailable int    `yaml:"maxUnavailable"`
		ServiceName    string `yaml:"serviceName"`
		UpdateStrategy struct {
			RollingUpdate struct{ Partition int } `yaml:"rollingUpdate"`
		} `yaml:"updateStrategy"`
		// Template is kept whole, because any change of it replaces the pods.
		Template map[string]any
	}
}

type httpProbe struct {
	HTTPGet struct{ Path string } `yaml:"httpGet"`
}

type podSpec struct {
	InitContainers []struct{ Command []string } `yaml:"initContainers"`
	Containers     []struct {
		Args []string
		Env  []struct {
			Name      string
			ValueFrom struct {
				FieldRef struct {
					FieldPath string `yaml:"fieldPath"`
				} `yaml:"fieldRef"`
				ConfigMapKeyRef struct{ Name, Key string } `yaml:"configMapKeyRef"`
			} `yaml:"valueFrom"`
		}
		VolumeMounts []struct {
			Name      string
			MountPath string `yaml:"mountPath"`
		} `yaml:"volumeMounts"`
		StartupProbe   httpProbe `yaml:"startupProbe"`
		LivenessProbe  httpProbe `yaml:"livenessProbe"`
		ReadinessProbe httpProbe `yaml:"readinessProbe"`
	}
	Volumes []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    struct {
			Name string `yaml:"secretName"`
		}
		Claim struct {
			Name string `yaml:"claimName"`
		} `yaml:"persistentVolumeClaim"`
	}
}

// specOf reads the spec of a pod, or of a template for pods.
func specOf(t testing.TB, pod map[string]any) (spec podSpec) {
	text, err := yaml.Marshal(pod["spec"])
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &spec))
	return spec
}

// manifests are objects by "KIND/NAME".
type manifests map[string]object

func parse(t testing.TB, text []byte) manifests {
	all := manifests{}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o object
		err := d.Decode(&o)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		all[o.Kind+"/"+o.Metadata.Name] = o
	}
}

func (m manifests) servers() object { return m["StatefulSet/concord-server"] }

// shipped reads a file of the repository.
func shipped(t testing.TB, path string) []byte {
	text, err := os.ReadFile("../../../" + path)
	require.NoError(t, err)
	return text
}

// A rolling update cannot add a gossip key, so the first pods must have it.
func TestTheManualInstallsTheChartWithItsSecret(t *testing.T) {
	t.Parallel()
	manual := string(shipped(t, "docs/install.md"))
	require.Regexp(t, `create namespace concord\nkubectl -n concord create secret generic concord-keys .*\n`+
		`helm install .* --set secret=concord-keys\n`, manual)
	require.NotRegexp(t, `helm upgrade .*secret=`, manual)
}
