package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/sim/study"
)

type onSockets struct{ flawed }

func (*onSockets) InRealTime() bool { return true }

func TestOnlyMeasuredThroughputsAgree(t *testing.T) {
	t.Parallel()
	const agree, differs, missing = "All throughputs agree", "a throughput differs", "a run has no throughput"
	rate := func(v float64) *study.Result { return &study.Result{Values: map[string]float64{study.Requests: v}} }
	type runs = []*study.Result
	for name, c := range map[string]struct {
		simulator, sockets runs
		want               []string
	}{
		"near":                 {runs{rate(100)}, runs{rate(95)}, []string{agree}},
		"far":                  {runs{rate(100)}, runs{rate(80)}, []string{differs}},
		"both idle":            {runs{rate(0)}, runs{rate(0)}, []string{agree}},
		"only one is idle":     {runs{rate(0)}, runs{rate(80)}, []string{differs}},
		"interrupted":          {runs{rate(100)}, runs{nil}, []string{missing}},
		"failed":               {runs{rate(100)}, runs{{}}, []string{missing}},
		"no prediction":        {runs{nil}, runs{rate(100)}, []string{missing}},
		"one seed interrupted": {runs{rate(100), rate(100)}, runs{rate(100), nil}, []string{missing}},
		"far and interrupted":  {runs{rate(100), rate(100)}, runs{rate(80), nil}, []string{differs, missing}},
	} {
		r := report{Plan: &study.Plan{Cells: []*study.Cell{
			{Label: study.Words("run-on=simulator"), Setup: &flawed{}, Runs: c.simulator},
			{Label: study.Words("run-on=sockets"), Setup: &onSockets{}, Runs: c.sockets},
		}}}
		text := r.againstSockets()[0].String()
		var found []string
		for _, finding := range []string{agree, differs, missing} {
			if strings.Contains(text, finding) {
				found = append(found, finding)
			}
		}
		assert.Equal(t, c.want, found, "%s:\n%s", name, text)
	}
}
