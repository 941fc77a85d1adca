package command

import (
	"context"
	"flag"
	"maps"
	"slices"

	"concord/agent/cli/client"
	"concord/agent/cli/doctor"
	"concord/agent/cli/migrate"
)

var migrateVerbs = []verb{{
	name: "migrate check", usage: "[options] [ADDRESS...]", offline: true,
	synopsis: "Checks whether a Consul datacenter can be migrated",
	about: "Asks a running Consul, rehearses the restore of its snapshot in a temporary directory, and changes " +
		"nothing.\n  It reports what would be lost or would not work, and the pause to expect. Give the HTTP addresses " +
		"of all\n  servers to check their settings, too. The token is sent to all of them, and must be a management " +
		"token.\n\n  Exit codes: 0 if you can go on, 2 if there is a problem, 1 if the check could not be made.",
	example: "migrate check -accept federation", setup: migrateCheck,
}, cutoverVerb}

// migrationCheck has the flags of the check.
type migrationCheck struct {
	at                  client.Options
	accepted, agentArgs list
}

func newMigrationCheck(fs *flag.FlagSet) *migrationCheck {
	m := new(migrationCheck)
	m.at.Flags(fs)
	fs.Var(&m.agentArgs, "agent-arg", "Argument of the Consul agent on this host, such as -config-dir=/etc/consul.d, to "+
		"find settings that Concord reads differently. Give it once for each argument.")
	fs.Var(&m.accepted, "accept", "Name of a problem to report as a note only. For one that lists records, NAME=KIND "+
		"accepts only a kind, and NAME=KIND/RECORD only one record. May be given more than once.")
	return m
}

func (m *migrationCheck) validate() error {
	for _, name := range m.accepted {
		if err := migrate.CheckAccepted(name); err != nil {
			return badUsage("-accept %s: %v", name, err)
		}
	}
	return nil
}

func migrateCheck(fs *flag.FlagSet) func(*call) error {
	m := newMigrationCheck(fs)
	asJSON := fs.Bool("json", false, "Print a list of findings in JSON, each with Name, Severity, What and Remedy.")
	return func(c *call) error {
		if err := m.validate(); err != nil {
			return err
		}
		m.at.Network = c.http.Network
		agents, err := agentsAt(m.at, c.args)
		if err != nil {
			return err
		}
		var apis []migrate.API
		for _, address := range slices.Sorted(maps.Keys(agents)) {
			apis = append(apis, agents[address].(*client.Client))
		}
		return m.run(context.Background(), c, apis, *asJSON)
	}
}

func (m *migrationCheck) run(ctx context.Context, c *call, apis []migrate.API, asJSON bool) error {
	found, err := migrate.Check(ctx, apis, m.accepted, m.agentArgs...)
	if err != nil {
		return err
	}
	if err := c.findings(found, asJSON); err != nil {
		return err
	}
	stop := slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Severity == doctor.Problem })
	if !asJSON {
		c.ui.Output(map[bool]string{false: "\nYou can migrate this datacenter.",
			true: "\nDo not stop Consul yet. Fix each problem, or accept it with -accept NAME."}[stop])
	}
	if stop {
		return exit(2)
	}
	return nil
}
