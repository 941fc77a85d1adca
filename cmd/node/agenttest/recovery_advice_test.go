package agenttest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const lateKeys = 20

// loseWithLaggards loses a quorum, after writes that only the last of the survivors has.
func (f *fleet) loseWithLaggards() (survivors []*Agent) {
	c := &Cluster{Servers: f.old, w: f.w}
	leader, followers := c.Leader(), c.Followers()
	survivors = followers[:len(f.old)/2]
	var heals []func()
	for _, behind := range survivors[:len(survivors)-1] {
		heals = append(heals, f.w.Net.Cut(behind.Host, nil))
	}
	for i := range lateKeys {
		leader.Put(fmt.Sprint("/v1/kv/late/", i), "x")
	}
	survivors[len(survivors)-1].awaitLen("/v1/kv/late/?keys&stale", lateKeys)
	f.lose(append(slices.Clone(followers[len(survivors):]), leader)...)
	for _, heal := range heals {
		heal()
	}
	return survivors
}

// advisedRecovery returns the command that doctor prints at an agent, without the program's name.
func advisedRecovery(at *Agent, finding string) string {
	out, _ := at.CLI("doctor")
	require.Contains(at.w, out, "("+finding+")")
	commands := regexp.MustCompile(`(?m)^ +\S+ (operator raft recover .*)$`).FindAllStringSubmatch(out, -1)
	require.Len(at.w, commands, 1, out)
	return commands[0][1]
}

// The operator does what doctor and then recover print, and loses no write that a survivor had.
func TestAdvisedRecoveryKeepsEveryWrite(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		servers, replaced int
		finding           string
	}{
		"three of five are replaced": {5, 3, "data-lost"},
		"three of five are lost":     {5, 0, "quorum-lost"},
		"four of seven are replaced": {7, 4, "data-lost"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newFleet(w, Spec{Servers: x.servers})
				survivors := f.loseWithLaggards()
				f.replace(x.replaced, x.servers, survivors...)
				time.Sleep(time.Minute)
				require.Equal(w, 404, survivors[0].Try("GET", "/v1/kv/late/?keys&stale", "").Status, "it is behind")
				command := advisedRecovery(f.client, x.finding)
				require.Equal(w, command, advisedRecovery(survivors[0], x.finding))

				each(survivors, (*Agent).Stop)
				said := map[*Agent]string{}
				for _, a := range survivors {
					said[a] = a.run(strings.Fields(strings.Replace(command, "DIR", a.DataDir, 1))...)
				}
				startAsAdvised(w, survivors, said)
				f.isOne(slices.Concat(survivors, f.replacement))
				require.Len(w, get[[]string](f.client, "/v1/kv/late/?keys"), lateKeys)
			})
		})
	}
}

// startAsAdvised starts the survivors as recover has said. Where it has a choice, it takes those that are behind.
func startAsAdvised(w *World, survivors []*Agent, said map[*Agent]string) {
	numbers := func(a *Agent, pattern string) (all []int) {
		found := regexp.MustCompile(pattern).FindStringSubmatch(said[a])
		require.NotNil(w, found, said[a])
		for _, text := range found[1:] {
			n, _ := strconv.Atoi(text)
			all = append(all, n)
		}
		return all
	}
	if !strings.Contains(said[survivors[0]], "then start them all") {
		const last = `Last entry: +term (\d+), index (\d+)`
		byLog := func(a, b *Agent) int { return slices.Compare(numbers(a, last), numbers(b, last)) }
		newest := slices.MaxFunc(survivors, byLog)
		others := slices.DeleteFunc(slices.Clone(survivors), func(a *Agent) bool { return a == newest })
		first := numbers(newest, `start only (\d+) of them`)[0]
		each(append(others[:first-1], newest), func(a *Agent) { a.Start() })
		newest.awaitLeader()
	}
	for _, a := range survivors {
		if !a.Running() {
			a.Start()
		}
	}
}

// The operator recovers the survivor that is behind, and then heeds the warning.
func TestRecoverWarnsOfOtherSurvivors(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 5})
		survivors := f.loseWithLaggards()
		each(survivors, (*Agent).Stop)
		command := []string{"operator", "raft", "recover"}
		require.Contains(w, survivors[0].run(append(command, "-data-dir="+survivors[0].DataDir)...),
			"Run this command on every survivor instead, also here")
		each(survivors, func(a *Agent) { command = append(command, "-peer="+a.Process().ID()+"="+a.rpcAddr()) })
		each(survivors, func(a *Agent) { a.run(append(command, "-data-dir="+a.DataDir)...) })
		each(survivors, func(a *Agent) { a.Start() })
		f.isOne(survivors)
		require.Len(w, get[[]string](f.client, "/v1/kv/late/?keys"), lateKeys)
	})
}
