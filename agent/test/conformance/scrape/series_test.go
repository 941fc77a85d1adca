package scrape

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A metric is all series of one name, at any agent.
type metric struct {
	kind   string
	labels []string // their names, sorted
	moved  bool     // some series has counted, or has a value other than 0
}

type metrics map[string]metric

func (all metrics) add(name string, more metric) {
	m := all[name]
	labels := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.labels, more.labels))))
	all[name] = metric{more.kind, labels, m.moved || more.moved}
}

var (
	labelName = regexp.MustCompile(`[{,](\w+)="`)
	// variable has the parts of Consul's names that come from the scenario, and what stands for them.
	variable = map[*regexp.Regexp]string{
		regexp.MustCompile(`[0-9a-f]{8}(_[0-9a-f]{4}){3}_[0-9a-f]{12}$`): "ID",
		regexp.MustCompile(`^consul_http_[A-Z]+_.*`):                     "consul_http_METHOD_PATH",
		regexp.MustCompile(`^consul_serf_events_.*`):                     "consul_serf_events_NAME",
		regexp.MustCompile(`_(server_[12]|client_1)$`):                   "_NODE",
	}
)

// scan adds a scrape in the text format. Prometheus's parser refuses some of Consul's.
func (all metrics) scan(t *testing.T, text string) {
	var written, name, kind string
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if strings.HasPrefix(line, "# TYPE ") {
			written, name, kind = fields[2], fields[2], fields[3]
			for part, general := range variable {
				name = part.ReplaceAllString(name, general)
			}
		} else if len(fields) > 1 && fields[0] != "#" {
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			require.NoError(t, err, line)
			m := metric{kind: kind, moved: value > 0 && (kind != "summary" || strings.HasPrefix(line, written+"_count"))}
			for _, label := range labelName.FindAllStringSubmatch(line, -1) {
				if label[1] != "quantile" {
					m.labels = append(m.labels, label[1])
				}
			}
			all.add(name, m)
		}
	}
}

// lines are those of a file in testdata, without comments.
func lines(t *testing.T, name string) (out []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			out = append(out, line)
		}
	}
	return out
}

// recordedFile has all that any version of Consul has shown in the scenario.
const recordedFile = "consul.txt"

func readRecorded(t *testing.T) metrics {
	all := metrics{}
	for _, line := range lines(t, recordedFile) {
		fields := strings.Fields(line)
		all.add(fields[0], metric{kind: fields[1], labels: fields[2:]})
	}
	return all
}

func (all metrics) recording() string {
	text := "# The name, kind and labels of each metric that Consul 1.8 or 1.23 has shown. -update adds to them.\n"
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text += strings.Join(append([]string{name, all[name].kind}, all[name].labels...), " ") + "\n"
	}
	return text
}

// gaps names what Concord lacks: a metric as NAME, its kind as NAME:KIND, and one of its labels as NAME{LABEL}.
// A metric that the scenario does not cause at Concord counts as present if it is documented.
func gaps(consul, concord, documented metrics) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(consul)) {
		ours, scraped := concord[name]
		if !scraped {
			ours = metric{kind: documented[name].kind, labels: consul[name].labels}
		}
		if ours.kind == "" {
			all = append(all, name)
			continue
		}
		if ours.kind != consul[name].kind {
			all = append(all, name+":"+consul[name].kind)
		}
		for _, label := range consul[name].labels {
			if !slices.Contains(ours.labels, label) {
				all = append(all, fmt.Sprintf("%s{%s}", name, label))
			}
		}
	}
	return all
}

func TestGaps(t *testing.T) {
	t.Parallel()
	consul, concord := metrics{}, metrics{}
	consul.scan(t, "# TYPE a counter\na 1\n# TYPE b gauge\nb 1\n# TYPE c summary\nc{dc=\"x\",quantile=\"0.5\"} NaN\n"+
		"c_count{dc=\"x\"} 0\n# TYPE d gauge\nd 1\n")
	concord.scan(t, "# TYPE b counter\nb 0\n# TYPE c summary\nc_count 2\n")
	require.Equal(t, []string{"a", "b:gauge", "c{dc}"}, gaps(consul, concord, metrics{"d": {kind: "gauge"}}))
	require.False(t, consul["c"].moved || concord["b"].moved)
	require.True(t, concord["c"].moved)
}
