// Package doctor looks at a running cluster, or at the data directory of a stopped server. It says in words what is
// wrong and what to do. Each thing that it can find is a row in rules.
package doctor

import (
	"context"
	"regexp"
	"slices"
	"sync"

	"concord/catalog/entry"
)

// Severity says how soon a finding matters.
type Severity string

// The severities.
const (
	Problem Severity = "problem" // the cluster does not work, or will soon stop
	Warning Severity = "warning" // the next failure may stop it, or a part does not work
	Note    Severity = "note"    // is fine if it is meant so
)

// Finding is something that is wrong.
type Finding struct {
	Name     string // of the row in rules
	Severity Severity
	What     string // is wrong, and where
	Remedy   string
	Entry    *entry.RequestLimit `json:",omitempty"` // that the remedy is to write
	// Lines tells that What may list records on lines of their own, because the names in it are escaped already.
	Lines bool `json:"-"`
}

// Diagnose asks the agents at some addresses, and returns what is wrong: problems first. It also says when the servers
// have last verified their files. It can skip the findings about the users' services, their checks, tokens and routing.
func Diagnose(ctx context.Context, agents map[string]API, skipServices bool) (found []Finding, verified string) {
	c := &cluster{skipsServices: skipServices}
	return c.diagnose(ctx, agents), c.lastPasses()
}

func (c *cluster) diagnose(ctx context.Context, agents map[string]API) []Finding {
	var all sync.WaitGroup
	var mu sync.Mutex
	for address, api := range agents {
		all.Go(func() {
			v := look(ctx, address, api)
			mu.Lock()
			defer mu.Unlock()
			c.add(v)
		})
	}
	all.Wait()
	c.compareLeaders()
	all.Go(func() { c.clients.check(ctx, agents, c.views) })
	if i := slices.IndexFunc(c.views, func(v *view) bool { return v.leader != "" }); i >= 0 {
		all.Go(func() { c.links.check(ctx, agents[c.views[i].address], c.views[i]) })
	}
	if !c.skipsServices {
		all.Go(func() { c.services.check(ctx, agents, c.views) })
	}
	if i := slices.IndexFunc(c.views, (*view).servesACLs); i >= 0 {
		c.tokens.check(ctx, agents[c.views[i].address])
	}
	all.Wait()
	if i := slices.IndexFunc(c.views, (*view).servesACLs); i >= 0 { // last, or its many reads could look like a flood
		c.policies.check(ctx, agents[c.views[i].address])
	}
	found := examine(func(r *rule) []string {
		if r.cluster == nil || c.skipsServices && slices.Contains(aboutServices, r.name) {
			return nil
		}
		return append(r.cluster(c), c.toldWithoutToken(r.name)...)
	})
	return c.withRecovery(c.clients.withEntry(found))
}

// Directory reads all files of a server that does not run, and reports its progress in bytes. It changes none, but
// writes a small file there to time the disk.
func Directory(path string, progress func(read, total int64)) []Finding {
	d := openDirectory(path, progress)
	return examine(func(r *rule) []string {
		if r.directory == nil {
			return nil
		}
		return r.directory(d)
	})
}

func examine(ask func(*rule) []string) []Finding {
	out := []Finding{}
	for _, severity := range []Severity{Problem, Warning, Note} {
		for i := range rules {
			if r := &rules[i]; r.severity == severity {
				for _, what := range ask(r) {
					out = append(out, Finding{Name: r.name, Severity: severity, What: what, Remedy: r.remedy})
				}
			}
		}
	}
	return out
}

var movesData = regexp.MustCompile(`director(y|ies) aside|empty (their )?data director|Move the data directory`)

// MovesData tells whether the remedy moves or empties a data directory.
func (f Finding) MovesData() bool { return movesData.MatchString(f.Remedy) }
