package doctor

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/node"
	"concord/store"
)

// verifiedServers are those that report on their files, each once.
func (c *cluster) verifiedServers() (all []server) {
	for _, v := range c.views {
		for _, s := range v.raft.Servers {
			if s.Verification != nil && !slices.ContainsFunc(all, func(known server) bool { return known.ID == s.ID }) {
				all = append(all, s)
			}
		}
	}
	slices.SortFunc(all, func(a, b server) int { return strings.Compare(a.Node, b.Node) })
	return all
}

func (s *server) lastPass() string {
	if !s.Verification.Completed {
		return "none since its start " + s.Verification.Age + " ago"
	}
	return s.Verification.Age + " ago"
}

// lastPasses says when each server has last verified all its files; empty: none tells.
func (c *cluster) lastPasses() string {
	var passes []string
	for _, s := range c.verifiedServers() {
		passes = append(passes, fmt.Sprintf("%s (%s)", s.Node, s.lastPass()))
	}
	if len(passes) == 0 {
		return ""
	}
	return "Last complete verification of each server's files: " + strings.Join(passes, ", ") + "."
}

func damagedServers(c *cluster) (out []string) {
	for _, s := range c.verifiedServers() {
		if parts := s.Verification.Damaged; len(parts) > 0 {
			out = append(out, fmt.Sprintf("The server %s has damage in its %s. The agent's log names the file. "+
				"Last complete verification: %s.", s.Node, strings.Join(parts, " and its "), s.lastPass()))
		}
	}
	return out
}

func shortenedLogs(c *cluster) (out []string) {
	for _, s := range c.verifiedServers() {
		if index := s.Verification.LostUpTo; index > 0 {
			out = append(out, fmt.Sprintf("The server %s has lost the last writes in its Raft log, up to index %d.", s.Node, index))
		}
	}
	return out
}

func unverifiedServers(c *cluster) (out []string) {
	for _, s := range c.verifiedServers() {
		if s.Verification.Overdue {
			out = append(out, fmt.Sprintf("The server %s does not get through its files. Last complete verification: %s.",
				s.Node, s.lastPass()))
		}
	}
	return out
}

// withoutAdvice removes from an error what it advises other readers, because the finding has a remedy.
var withoutAdvice = strings.NewReplacer(store.ErrDamaged.Error(), "a file of the state is damaged", ": "+node.Remedy, "")

func damagedDirectory(d *directory) (out []string) {
	for _, damage := range []error{d.verdict.State, d.verdict.Log, d.verdict.SmallFiles} {
		if damage != nil {
			out = append(out, fmt.Sprintf("%s has damage: %s.", d.path, withoutAdvice.Replace(damage.Error())))
		}
	}
	return out
}

func statelessDirectory(d *directory) []string {
	if !d.found.Stateless || d.verdict.State != nil {
		return nil
	}
	return []string{d.path + " has a Raft log but no state, so the server needs the state of another one."}
}
