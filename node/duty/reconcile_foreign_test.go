package duty

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/swim"
)

func TestWhichSuspicionsAreConfirmed(t *testing.T) {
	t.Parallel()
	const unmet, minute = swim.State(0), time.Minute
	agent, server := Testimony{Agent: true}, Testimony{Server: true}
	for name, x := range map[string]struct {
		state        swim.State
		witnesses    Testimony
		found        Finding
		passing, not int
		age          time.Duration
		confirmed    bool
	}{
		"an agent confirms":           {swim.StateDead, agent, Silent, 9, 0, 0, true},
		"a witness vouches":           {swim.StateDead, agent, Vouched, 9, 0, 60 * minute, false},
		"no witness":                  {swim.StateDead, Testimony{}, Ended, 1, 0, 60 * minute, false},
		"no witness of a departure":   {swim.StateLeft, Testimony{}, Ended, 1, 0, 60 * minute, false},
		"servers and its machine":     {swim.StateDead, server, Ended, 9, 0, 0, true},
		"servers, of the only agent":  {swim.StateDead, server, Silent, 1, 0, 0, true},
		"servers, of a departure":     {swim.StateLeft, server, Silent, 9, 0, 0, true},
		"servers alone":               {swim.StateDead, server, Silent, 9, 0, 4 * minute, false},
		"servers alone, for long":     {swim.StateDead, server, Silent, 9, 0, 5 * minute, true},
		"one of many is unmet":        {unmet, agent, Silent, 9, 1, 0, true},
		"most are unmet":              {unmet, agent, Ended, 9, 5, 60 * minute, false},
		"all are, perhaps at a port":  {unmet, server, Ended, 1, 1, minute, false},
		"all are unmet, and for long": {unmet, server, Ended, 9, 9, 5 * minute, true},
	} {
		f, d := newForeignRecords(0), &suspect{member: swim.Member{Update: swim.Update{State: x.state, Name: "c0"}}}
		x.witnesses.Findings = map[string]Finding{d.member.Name: x.found}
		counts := census{passing: x.passing, unmet: x.not, servers: x.witnesses.Server}
		require.Equal(t, x.confirmed, f.confirms(x.age, d, &x.witnesses, counts), name)
	}
}
