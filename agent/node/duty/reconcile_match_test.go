package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

// capital is N1, another machine than n1.
func capital(state swim.State) swim.Member {
	m := inState(state)
	m.Name, m.ID = "N1", "another"
	return m
}

func TestLivenessCountsOnlyForTheNodeWithTheID(t *testing.T) {
	t.Parallel()
	passes{
		swim.StateAlive: {
			"N1-alive": "", "N1-dead": "", "N1-left": "", "N1-foreign": "",
			"N1-alive critical":        "again in 4s",
			"N1-dead no-id":            "n1 passing",
			"N1-left no-node no-check": "n1 passing",
			"respelled":                "N1 passing",
			"respelled closed":         "",
		},
		swim.StateSuspect: {"N1-alive": ""},
		swim.StateDead: {
			"N1-alive":                      "n1 critical, again in 50ms",
			"N1-alive just-now port-closed": "again in 3s",
			"N1-alive critical":             "n1 removed, again in 50ms",
			"N1-alive critical closed":      "n1 removed, again in 50ms",
			"N1-foreign critical":           "n1 removed, again in 50ms",
			"N1-alive critical unconfirmed": "",
			"N1-left critical":              "",
			"respelled":                     "n1 critical",
			"other-id":                      "n1 critical",
			"other-id no-check":             "",
			"other-id no-check by-agent":    "n1 critical",
		},
		swim.StateLeft: {
			"N1-alive":          "n1 removed, again in 50ms",
			"respelled":         "n1 removed",
			"other-id":          "n1 critical",
			"other-id critical": "",
			"other-id no-check": "",
		},
		0: {
			"N1-alive": "", "N1-dead": "", "N1-left": "",
			"N1-alive unheard":                                             "n1 critical, again in 50ms",
			"N1-left unheard":                                              "n1 critical",
			"N1-dead no-id":                                                "n1 critical",
			"N1-dead no-check by-agent":                                    "",
			"reaped unheard critical":                                      "n1 removed",
			"reaped unheard critical other-id":                             "",
			"foreign-record N1-foreign":                                    "",
			"foreign-record critical foreign-left other-id":                "",
			"foreign-record critical foreign-pool foreign-reaped":          "n1 removed",
			"foreign-record critical foreign-pool foreign-reaped other-id": "",
		},
	}.check(t, "")
}

// Another node may take the name between a pass's read and its write. The catalog then refuses the write by its NodeID.
func TestCommandsOfAPassNameTheID(t *testing.T) {
	t.Parallel()
	for _, s := range []*scene{newScene(swim.StateAlive).with("no-check"), newScene(swim.StateDead),
		newScene(swim.StateLeft), newScene(0).with("foreign-alive")} {
		s.tick(s.Reconciler, s.nodes, s.checks, nil, nil)
		cmd := s.decide(applied)
		if register, ok := cmd.(*catalog.Register); ok {
			require.Equal(t, n1.ID, register.NodeID)
		} else {
			require.Equal(t, n1.ID, cmd.(*catalog.Deregister).NodeID)
		}
	}
}

func TestFailureOfAFormerNameDoesNotUndoARename(t *testing.T) {
	t.Parallel()
	s, renamed := newScene(swim.StateDead), n1
	renamed.Name = "a"
	s.members = append([]swim.Member{renamed}, s.members...)
	require.Equal(t, "n1 critical, a passing", s.pass())
}
