// Package studytest checks that a subject of studies ignores no setting, and that its scenarios agree with theory.
package studytest

import (
	"io/fs"
	"slices"
	"strconv"
	"testing"
	"time"

	"concord/sim/study"
)

// cores are the structs to which an experiment may add a field without any line elsewhere.
var cores = []string{"raft.Config", "swim.Config"}

// EverySetting fails unless each setting has a meaning, and either changes the trace hash or is refused.
//
// base has the settings of a cheap run, such as "members=8 duration=10s". For each setting the test tries other values
// on top of those. A setting that needs a certain value or situation gets a hint: "max-inflight=1 writes=500" compares
// the run that has all of these with the one that lacks the first. The hint "max-inflight=1 refused" expects an error.
func EverySetting(t *testing.T, subject *study.Subject, base string, hints ...string) {
	t.Helper()
	r := runner{t, subject, map[string]string{}}
	common, hinted := study.Words(base), map[string]bool{}
	for _, hint := range hints {
		words := study.Words(hint)
		hinted[words[0].Name] = true
		situation := common.With(words[1:]...).Without("refused")
		switch hash, err := r.hash(situation.With(words[0])); {
		case words.Has("refused") != (err != nil):
			t.Errorf("%s: the error is %v", hint, err)
		case err == nil && hash == r.must(situation):
			t.Errorf("%s: the first setting does not change the run", hint)
		}
	}
	setup, err := subject.Setup(common, noFiles)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, s := range subject.Choices(setup) {
		if s.About == "" && !seen[s.Name] && slices.Contains(cores, s.Owner.String()) {
			seen[s.Name] = true
			t.Logf("%s is taken for an experiment, and is not tried until it has a meaning", s.Name)
			continue
		}
		if s.About == "" || seen[s.Name] {
			t.Errorf("%s needs a meaning and a name of its own, or must be hidden in Subject.Names", s.Name)
		}
		if seen[s.Name] = true; !hinted[s.Name] {
			r.try(common, s.Name, others(s.Setting, s.Text()))
		}
	}
}

// others returns values that differ from the present one.
func others(s study.Setting, now string) []string {
	values := slices.Clone(s.Options)
	if d, err := time.ParseDuration(now); err == nil && d > 0 {
		values = append(values, (d / 2).String(), (d * 2).String())
	}
	if n, err := strconv.Atoi(now); err == nil {
		values = append(values, strconv.Itoa(n/2), strconv.Itoa(n+2))
	}
	if s.Options == nil {
		values = append(values, "1", "10", "20ms", "1s", "100kbit")
	}
	return slices.DeleteFunc(values, func(v string) bool { return v == now })
}

type runner struct {
	t       *testing.T
	subject *study.Subject
	hashes  map[string]string // by the settings
}

func (r runner) try(common study.Pairs, name string, values []string) {
	r.t.Helper()
	var ignored []string
	for _, value := range values {
		hash, err := r.hash(common.With(study.Pair{Name: name, Value: value}))
		if err == nil && hash != r.must(common) {
			return
		} else if err == nil {
			ignored = append(ignored, value)
		}
	}
	if ignored != nil {
		r.t.Errorf("%s: %v neither change the run nor are refused: refuse the setting, or add a hint", name, ignored)
	}
}

func (r runner) must(values study.Pairs) string {
	r.t.Helper()
	hash, err := r.hash(values)
	if err != nil {
		r.t.Fatalf("%v: %v", values, err)
	}
	return hash
}

// hash returns an error if the settings are refused.
func (r runner) hash(values study.Pairs) (string, error) {
	r.t.Helper()
	if hash, ok := r.hashes[values.String()]; ok {
		return hash, nil
	}
	setup, err := r.subject.Setup(values, noFiles)
	if err != nil {
		return "", err
	}
	result, err := setup.Run(1)
	if err != nil {
		r.t.Fatalf("%v: %v", values, err)
	}
	if len(r.hashes) == 0 {
		if again, _ := setup.Run(1); again.Hash != result.Hash {
			r.t.Fatalf("%v: the same seed gives another run", values)
		}
	}
	r.hashes[values.String()] = result.Hash
	return result.Hash, nil
}

func noFiles(string) (string, error) { return "", fs.ErrNotExist }
