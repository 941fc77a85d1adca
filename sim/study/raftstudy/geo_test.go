package raftstudy_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/report"
	"concord/sim/trace"
)

// The round trips are 20 ms between west and mid, 40 ms between mid and east, and 100 ms between the ends.
const threeSites = "ms one way,west,mid,east\nwest,1,10,30\nmid,10,1,20\neast,70,20,1\n"

// local has its own values at each node, and responds after 5 ms. It counts the requests that meet another for their key.
type local struct {
	Forgets string `about:"a key whose writes it loses"`
}

type localNode struct {
	local
	env    *protocol.Env
	values map[string]string
	open   map[string]int
}

func (l local) Start(env *protocol.Env) (protocol.Node, error) {
	return &localNode{l, env, map[string]string{}, map[string]int{}}, nil
}

func (n *localNode) OnMessage(protocol.Addr, []byte) {}
func (n *localNode) OnTimer()                        {}

func (n *localNode) OnRequest(c *protocol.Call) {
	a, _ := protocol.ParseAccess(c.Request)
	percent := map[bool]float64{true: 100}
	n.env.Measure("first-key", percent[a.Key == "k0"])
	n.env.Measure("meets", percent[a.Key != "k0" && n.open[a.Key] > 0])
	n.env.Measure("empty", percent[n.values[a.Key] == ""])
	response := a.Apply(n.values)
	if n.open[a.Key]++; n.Forgets != "" && a.Key == n.Forgets {
		delete(n.values, a.Key)
	}
	n.env.Background(func() { n.env.Charge(5 * time.Millisecond) }, func() {
		n.open[a.Key]--
		c.Respond(response)
	})
}

var localMeasures = []protocol.Measure{{Name: "first-key", Summary: protocol.Mean}, {Name: "meets", Summary: protocol.Mean},
	{Name: "empty", Summary: protocol.Mean}}

var geoSubject = raftstudy.Subject.With(study.Protocol{Name: "local", Config: local{}, Keys: true, Measures: localMeasures},
	study.Protocol{Name: "one-key", Config: local{}, Measures: localMeasures})

func geoSetup(settings string) (study.Setup, error) {
	return geoSubject.Setup(study.Words("scenario=load servers=3 disk=none duration=2s").With(study.Words(settings)...),
		func(string) (string, error) { return threeSites, nil })
}

func runGeo(t *testing.T, settings string) study.Result {
	t.Helper()
	s, err := geoSetup(settings)
	require.NoError(t, err, settings)
	result, err := s.Run(1)
	require.NoError(t, err, settings)
	return result
}

func TestClientsPayForTheWayToTheirServer(t *testing.T) {
	t.Parallel()
	const raft, writes = "leader-region=west ", "write-share=100 "
	const nearFollower = "write-share=0 read-at=follower clients=2 client-regions=mid+east"
	for settings, want := range map[string]map[string]float64{
		raft + writes + "clients=3 think-time=none":            {"west": 2 + 20, "mid": 20 + 20, "east": 100 + 20},
		raft + writes + "rate=50":                              {"west": 22, "mid": 40, "east": 120},
		raft + writes + "clients=2":                            {"west": 22, "mid": 40},
		raft + writes + "client-regions=EAST+mid":              {"mid": 40, "east": 120},
		raft + writes + "client-regions=east,mid":              {"mid": 40, "east": 120},
		raft + writes + "client-round-trip=6ms":                {"west": 28, "mid": 46, "east": 126},
		raft + writes + "client-regions=leader":                {},
		raft + "write-share=0":                                 {"west": 2, "mid": 20, "east": 100},
		raft + nearFollower:                                    {"mid": 2 + 20, "east": 2 + 100},
		writes + "protocol=local":                              {"west": 2 + 5, "mid": 2 + 5, "east": 2 + 5},
		writes + "protocol=local servers=2":                    {"west": 7, "mid": 7, "east": 40 + 5},
		writes + "protocol=local servers=1 client-regions=mid": {"mid": 20 + 5},
	} {
		got := map[string]float64{}
		for site, at := range runGeo(t, "latency=sites.csv warm-up=300ms "+settings).Sites {
			got[site] = at.Values["request-latency-p50"]
		}
		assert.Equal(t, want, got, settings)
	}
	assert.Equal(t, 20.0, runGeo(t, "latency=sites.csv client-regions=leader "+raft).Values["commit-p50"])
}

func TestAllProtocolsGetTheSameClients(t *testing.T) {
	t.Parallel()
	const load = "latency=sites.csv client-regions=west+west+west+east write-share=100 rate=400 protocol="
	raft, own := runGeo(t, load+"raft"), runGeo(t, load+"local")
	for _, site := range []string{"west", "east"} {
		assert.Len(t, own.Sites[site].Samples["commit"], len(raft.Sites[site].Samples["commit"]), site)
	}
	assert.InDelta(t, 300, own.Sites["west"].Values["commits"], 30)
	assert.InDelta(t, own.Values["commits"], own.Sites["west"].Values["commits"]+own.Sites["east"].Values["commits"], 0.001)
}

func TestRequestsDrawTheirKeys(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]float64{"": 0, "keys=4": 25, "keys=3 zipf=1": 100 * 6.0 / 11, "zipf=1": 100 / 7.485,
		"conflicts=0": 0, "conflicts=10": 10, "conflicts=10 clients=20": 10, "conflicts=100": 100} {
		result := runGeo(t, "protocol=local servers=1 writes=1000 reads=1000 "+settings)
		assert.InDelta(t, want, result.Values["first-key"], 2, settings)
		assert.Equal(t, strings.Contains(settings, "conflicts"), result.Values["meets"] == 0, settings)
		assert.Equal(t, "linearizability", result.Checked, settings)
		assert.Nil(t, result.Violation, settings)
	}
	assert.Zero(t, runGeo(t, "protocol=local servers=1 keys=250 preload=on").Values["empty"])
}

func TestBadSitesAndKeysAreRefused(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"client-regions=west":                        "it needs a CSV file as latency",
		"latency=sites.csv client-regions=west+eats": `did you mean "east"`,
		"latency=sites.csv client-regions=west+":     "client-regions: ",
		"zipf=11":                                    "zipf must be at most 10",
		"zipf=1 keys=1":                              "it needs more than one key",
		"conflicts=101":                              "write a percentage",
		"conflicts=2 keys=5":                         "keys has no effect here: it needs a run without conflicts",
		"protocol=one-key conflicts=2":               "Keys: true",
		"protocol=local conflicts=2 preload=on":      "leave out preload",
		"protocol=local keys=1000000 preload=on":     "200 MB",
	} {
		_, err := geoSetup(settings)
		assert.ErrorContains(t, err, want, settings)
	}
}

// requireOnThePage demands that the drawing has the beginning of each request that the explanation names, and each read's value.
func requireOnThePage(t *testing.T, s study.Setup, detail string) {
	t.Helper()
	events, err := s.(study.Drawable).Trace(1)
	require.NoError(t, err)
	violation, causes := events[len(events)-1], ""
	require.Equal(t, trace.Violation, violation.Kind)
	for _, at := range violation.Events {
		causes += events[at].Node + " " + events[at].Text + "\n"
	}
	named := regexp.MustCompile(`(?:read = ([^[]+) )?\[(#\d+) at (\w+)\]`).FindAllStringSubmatch(detail, -1)
	require.NotEmpty(t, named, detail)
	for _, op := range named {
		require.Contains(t, causes, fmt.Sprintf("%s %s begins: ", op[3], op[2]), detail)
		if op[1] != "" {
			require.Regexp(t, fmt.Sprintf(`%s %s ends: read( k\d+)? → %s\n`, op[3], op[2], regexp.QuoteMeta(op[1])), causes, detail)
		}
	}
}

func TestTheVerdictChecksEachKey(t *testing.T) {
	t.Parallel()
	// The write and the read of that key are thousands of steps apart.
	for settings, key := range map[string]string{"keys=1500 rate=4000 forgets=k1234": "k1234", "conflicts=2 forgets=k0": "k0",
		"conflicts=2 forgets=k2 latency=sites.csv clients=6": "k2"} {
		s, err := geoSetup("protocol=local servers=1 " + settings)
		require.NoError(t, err)
		result, err := s.Run(1)
		require.NoError(t, err)
		require.NotNil(t, result.Violation, settings)
		require.Regexp(t, "^"+key+`: no order has room for client \d+ read = "" .* came after the initial value`, result.Violation.Detail)
		requireOnThePage(t, s, result.Violation.Detail)
	}
}

func studyFiles(t *testing.T, text string) map[string]string {
	t.Helper()
	s, err := study.Parse("subject: raft\nseeds: 2\n" + text)
	require.NoError(t, err)
	p, err := s.Plan([]*study.Subject{geoSubject}, func(string) (string, error) { return threeSites, nil })
	require.NoError(t, err)
	require.NoError(t, p.Run(t.Context(), 1, func(int) {}))
	require.Empty(t, report.Unmeasured(p))
	files := map[string]string{}
	for _, f := range report.Files("x", p, "again") {
		files[f.Name] = f.Text
		require.Contains(t, report.Names("x", p), f.Name)
	}
	return files
}

const geoStudy = "settings: {scenario: load, servers: 3, disk: none, duration: 1s, latency: sites.csv, leader-region: west, clients: 3}\n"

func TestAReportShowsEachSite(t *testing.T) {
	t.Parallel()
	files := studyFiles(t, geoStudy+`vary: {protocol: [raft, local]}
table: [{measure: commit-p50}, {measure: commit-p99.9}, {measure: terms}]
plots:
  - {measure: commit-p50}
  - {name: tail, measure: commit, kind: cdf}
  - {name: far, measure: commit-p95, where: {site: east}, percent-of: {site: west}}
published: [{measure: commit-p50, where: {protocol: raft, site: east}, value: 100, source: paper}]`)
	assert.Regexp(t, `by the site of the clients:\nprotocol +site +commit-p50 +commit-p99.9 +verdict\n.*\n`+
		`raft +west +22 +22 .*\nraft +mid +40 +40 .*\nraft +east +120 +120 .*\nlocal +west +7 +7 +UNSAFE`, files["x.txt"])
	assert.Regexp(t, `protocol=raft, site=east +100 +120 \(\+20 %\)`, files["x.txt"])
	assert.Contains(t, files["x.html"], "by the site of the clients")
	assert.Regexp(t, `^protocol,site,seed,.*,commit-p99.9 \(ms\),verdict\n(.*\n){4}raft,east,1,120,`, files["x-sites.csv"])
	for name, texts := range map[string][]string{
		"commit-p50-by-site.svg": {">east<", ">120<", "published", "a violation in 2 of 4 runs", "again -draw=2:1"},
		"tail.svg":               {"requests up to that value"},
		"tail-by-site.svg":       {"protocol=raft, site=east"},
		"far.svg":                {">545<"},
	} {
		for _, text := range texts {
			assert.Contains(t, files[name], text, name)
		}
		assert.NotContains(t, files[name], "made no difference", name)
	}
	assert.NotContains(t, files["commit-p50.svg"], "published")
	assert.Contains(t, files["commit-p50.svg"], "(median latency of writes)")
	assert.Contains(t, studyFiles(t, geoStudy), "read-p99-by-site.svg")
}

func TestAProtocolForOneKeyRunsBesideProtocolsWithKeys(t *testing.T) {
	t.Parallel()
	text := studyFiles(t, "settings: {scenario: load, servers: 1, duration: 1s, keys: 9}\nvary: {protocol: [local, one-key]}")["x.txt"]
	assert.Contains(t, text, "no violation in 4 runs (4 checked for linearizability)")
	assert.Contains(t, text, "of (protocol=one-key): one-key takes no keys, so all its requests were for one key.")
}

func TestAnOverloadedRunHasNoPercentileAtAnySite(t *testing.T) {
	t.Parallel()
	text := studyFiles(t, `settings: {scenario: load, servers: 3, latency: sites.csv, duration: 1s, request-cost: 1ms, rate: 2000}
table: [{measure: commit-p95}]`)["x.txt"]
	assert.Regexp(t, `\neast +overloaded`, text)
}

func TestASiteThatSentNoWriteHasNoLatencyOfWrites(t *testing.T) {
	t.Parallel()
	const sited = "latency=sites.csv leader-region=west warm-up=300ms "
	without := 0
	for site, at := range runGeo(t, sited+"writes=0.7").Sites {
		assert.Contains(t, at.Values, "read", site)
		if at.Values["commits"] == 0 {
			without++
			assert.NotContains(t, at.Values, "commit", site)
		}
	}
	assert.NotZero(t, without)

	late := runGeo(t, sited+"write-share=100 clients=3 client-timeout=100ms").Sites["east"]
	assert.Equal(t, study.Never, late.Values["commit"], "it has sent writes, and none has succeeded")
}

func TestFewerClientsThanSitesCauseAWarning(t *testing.T) {
	t.Parallel()
	const sited = "latency=sites.csv leader-region=west warm-up=300ms "
	assert.Contains(t, fmt.Sprint(runGeo(t, sited+"clients=1").Warnings), "no client in mid, east")
	for _, enough := range []string{"clients=3", "clients=2 client-regions=mid+east+mid", "rate=50"} {
		assert.Empty(t, runGeo(t, sited+enough).Warnings, enough)
	}
}

func TestAVerdictNeedsAKeyThatIsBothWrittenAndRead(t *testing.T) {
	t.Parallel()
	const sparse = "keys=1000000 rate=50 warm-up=300ms "
	r := runGeo(t, sparse+"protocol=local")
	assert.Empty(t, r.Checked)
	assert.Contains(t, fmt.Sprint(r.Warnings), "Safety was not checked")
	assert.Equal(t, "figure 3", runGeo(t, sparse).Checked)
}

func TestOnlyASettingThatShouldMatterIsSaidToMakeNoDifference(t *testing.T) {
	t.Parallel()
	const load = "settings: {scenario: load, servers: 1, duration: 1s, warm-up: 100ms}\n"
	text := studyFiles(t, load+"vary: {forgets: [x, y], protocol: [raft, local]}")["x.txt"]
	assert.Contains(t, text, "no difference, for any seed: (forgets=x, protocol=local) = (forgets=y, protocol=local)")
	assert.NotContains(t, text, "(forgets=x, protocol=raft)", "Raft is the baseline, and has no such setting")

	text = studyFiles(t, "settings: {scenario: load, servers: 1, duration: 1s, protocol: local, keys: 2, write-share: 100}\n"+
		"vary: {forgets: [x, k0]}")["x.txt"]
	assert.NotContains(t, text, "no difference", "the protocol's own measures differ")
}
