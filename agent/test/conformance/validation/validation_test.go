package validation

import (
	"cmp"
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/conformance/differences"
	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var (
	consulFlag  = flag.String("consul", "", "the Consul to compare all cases with; by default some, with that in the PATH")
	concordFlag = flag.String("concord", "", "the Concord to compare; by default it is built")
	seed        = flag.Uint64("seed", 1, "decides which keys share a run, the files and formats, and the sample")
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Clean()
	os.Exit(code)
}

// A rule allows the differences whose smallest input matches.
type rule struct {
	name     string
	accepts  bool // Concord does, and Consul does not
	smallest *regexp.Regexp
}

func readRules(t *testing.T) (all []rule) {
	rows, err := differences.Load()
	require.NoError(t, err)
	for _, line := range lines(t, "rules.txt") {
		fields := strings.SplitN(line, " ", 3)
		require.Len(t, fields, 3, line)
		require.NoError(t, rows.Explain(fields[0]))
		require.Contains(t, []string{"accepts", "refuses"}, fields[1], line)
		_, isRow := rows.Find(fields[0])
		require.True(t, isRow || fields[1] == "accepts", "a refusal of what Consul accepts needs a row: %s", line)
		all = append(all, rule{fields[0], fields[1] == "accepts", regexp.MustCompile(fields[2])})
	}
	return all
}

type comparison struct {
	t               *testing.T
	consul, concord *program
	// old tells that this Consul lacks many of today's keys and values, so that its refusals mean nothing.
	old      bool
	rules    []rule
	cases    int
	allowed  map[string][]string // the differences by their rule
	reported map[string]bool
}

func TestValidateAgainstConsul(t *testing.T) {
	t.Parallel()
	c := &comparison{t: t, rules: readRules(t), allowed: map[string][]string{}, reported: map[string]bool{},
		consul: &program{t, need.Program(t, cmp.Or(*consulFlag, "consul")), map[string]verdict{}}}
	if c.concord = (&program{t, *concordFlag, map[string]verdict{}}); *concordFlag == "" {
		c.concord.path = testcluster.Program(t)
	}
	version, err := exec.Command(c.consul.path, "version").Output()
	require.NoError(t, err)
	c.old = strings.Contains(string(version), "v1.8.")

	rng := rand.New(rand.NewPCG(*seed, 0))
	sample := func(all []input, few int) []input {
		if *consulFlag != "" {
			return all
		}
		rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return all[:few]
	}
	singles, combined, wholes := packs(t, rng), pairs(t, rng), styles(t, rng)
	for _, in := range slices.Concat(alone(t, "host.txt"), sample(combined, 30), sample(wholes, 12),
		sample(alone(t, "values.txt"), 20)) {
		c.cases++
		c.compare(in)
	}
	for _, pack := range sample(singles, 8) {
		c.cases += len(pack)
		c.comparePack(pack)
	}
	for _, name := range slices.Sorted(maps.Keys(c.allowed)) {
		t.Logf("%d allowed as %s:\n%s", len(c.allowed[name]), name, strings.Join(c.allowed[name], "\n"))
	}
	t.Logf("%d cases in %d runs of Consul and %d of Concord: %d differences without a rule", c.cases,
		len(c.consul.known), len(c.concord.known), len(c.reported))
}

// comparePack compares each setting of a pack. Its neighbours may have caused a difference, so one without a rule is
// tried again alone.
func (c *comparison) comparePack(pack input) {
	ours, asked := c.concord.refused(pack), pack
	if c.old {
		asked = ours
	}
	theirs := c.consul.refused(asked)
	for _, s := range asked {
		accepts := !slices.Contains(ours, s)
		if accepts == slices.Contains(theirs, s) && !c.allows(input{s}, accepts) {
			c.compare(input{s})
		}
	}
}

// differs tells whether Concord has a certain verdict, and Consul the other one.
func (c *comparison) differs(in input, accepts bool) bool {
	v := c.concord.validate(in)
	require.NotContains(c.t, v.output, "panic:", "%s", in)
	return v.accepted == accepts && !(accepts && c.old) && c.consul.validate(in).accepted != accepts
}

func (c *comparison) compare(in input) {
	accepts := c.concord.validate(in).accepted
	if !c.differs(in, accepts) {
		return
	}
	in = shrink(in, func(less input) bool { return c.differs(less, accepts) })
	if c.allows(in, accepts) || c.reported[in.String()] {
		return
	}
	c.reported[in.String()] = true
	who, v := "Concord", c.concord.validate(in)
	if accepts {
		who, v = "Consul", c.consul.validate(in)
	}
	c.t.Errorf("only %s refuses %s\n%s\nFix that, or add a rule to testdata/rules.txt.", who, in,
		strings.Join(strings.Fields(v.output), " "))
}

func (c *comparison) allows(in input, accepts bool) bool {
	for _, r := range c.rules {
		if r.accepts == accepts && r.smallest.MatchString(in.String()) {
			name := r.name + map[bool]string{true: ", which only Concord accepts", false: ", which it refuses"}[accepts]
			if !slices.Contains(c.allowed[name], in.String()) {
				c.allowed[name] = append(c.allowed[name], in.String())
			}
			return true
		}
	}
	return false
}

// shrink drops ever smaller parts of an input while the difference stays, and then tries the rest in one JSON file.
func shrink(in input, differs func(input) bool) input {
	for size := (len(in) + 1) / 2; len(in) > 1; size = (size + 1) / 2 {
		for at := 0; at < len(in) && size < len(in); {
			if less := slices.Delete(slices.Clone(in), at, min(at+size, len(in))); differs(less) {
				in = less
			} else {
				at += size
			}
		}
		if size == 1 {
			break
		}
	}
	var plain input
	for _, s := range in {
		plain = append(plain, s.in(plainFile))
	}
	if differs(plain) {
		return plain
	}
	return in
}

func TestShrinkFindsThePair(t *testing.T) {
	t.Parallel()
	var in input
	for _, key := range strings.Fields("a b c d e f g") {
		in = append(in, setting{key, "1", places[0]})
	}
	smallest := shrink(in, func(less input) bool {
		return strings.Contains(less.String(), "b = ") && strings.Contains(less.String(), "f = ")
	})
	require.Equal(t, "b = 1; f = 1", smallest.String())
}
