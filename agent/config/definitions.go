package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"concord/agent/daemon/watch"
	"concord/agent/internal/logging"
	"concord/agent/node/local"
	"concord/catalog/entry/entrytext"
)

func (b *builder) definitionKeys() []key {
	a := &b.out.Agent.Node.Agent
	return []key{
		{name: "enable_script_checks", to: &a.ScriptChecks, flag: "enable-script-checks", shown: "EnableRemoteScriptChecks",
			help: "Allow script and Docker checks, including those registered over the HTTP API."},
		{name: "enable_local_script_checks", to: &a.LocalScriptChecks, flag: "enable-local-script-checks",
			shown: "EnableLocalScriptChecks", help: "Allow script and Docker checks from configuration files only."},
		{name: "enable_metadata_checks", to: &b.out.Agent.MetadataChecks,
			help: "Allow HTTP checks of cloud metadata endpoints, which expose the host's credentials. Consul does not have " +
				"this key."},
		{name: "ports.sidecar_min_port", to: &a.SidecarMinPort, def: 21000, shown: "ConnectSidecarMinPort",
			help: "First port that is assigned to sidecars automatically; 0: disable the assignment."},
		{name: "ports.sidecar_max_port", to: &a.SidecarMaxPort, def: 21255, shown: "ConnectSidecarMaxPort",
			help: "Last port that is assigned to sidecars automatically."},
		{name: "ports.expose_min_port", to: &a.ExposeMinPort, def: 21500, shown: "ExposeMinPort",
			help: "First port on which proxies expose health checks (expose.checks); 0: expose none."},
		{name: "ports.expose_max_port", to: &a.ExposeMaxPort, def: 21755, shown: "ExposeMaxPort",
			help: "Last port on which proxies expose health checks."},
		{name: "services", to: &b.services, reloads: true,
			help: "Service definitions of this node. A single one can be written as service."},
		{name: "checks", to: &b.checks, reloads: true,
			help: "Check definitions of this node. A single one can be written as check."},
		{name: "watches", to: &b.watches, reloads: true,
			help: "Watches. Each follows a query, and passes every new result to a script or an HTTP handler."},
	}
}

// portRange checks a range of ports. An end that is not written moves, if the other one is beyond it.
func (b *builder) portRange(name string, first, last *int) {
	const size = 255
	switch {
	case *first <= *last:
	case !b.given("ports." + name + "_max_port"):
		*last = min(*first+size, math.MaxUint16)
	case !b.given("ports." + name + "_min_port"):
		*first = max(*last-size, 0)
	default:
		b.fail("%[1]s_min_port must be less than %[1]s_max_port. To disable, set both to zero.", name)
	}
}

func (b *builder) definitions() {
	p := &b.out.Agent
	a := &p.Node.Agent
	b.portRange("sidecar", &a.SidecarMinPort, &a.SidecarMaxPort)
	b.portRange("expose", &a.ExposeMinPort, &a.ExposeMaxPort)
	if a.ScriptChecks {
		a.LocalScriptChecks = true
	}
	if a.ScriptChecks && len(b.writers) == 0 && !p.Node.ACL.Enabled {
		b.warn("using enable-script-checks without ACLs and without allow_write_http_from is DANGEROUS, use " +
			"enable-local-script-checks instead, see " +
			"https://www.hashicorp.com/blog/protecting-consul-from-rce-risk-in-specific-configurations/")
	}
	seen := ids{}
	for i, m := range b.services {
		def, err := local.DecodeServiceInFile(b.path("services", i), m)
		name := fmt.Sprintf("service %q", def.Name)
		b.told("services", i, err)
		file, _ := b.origin("services", i)
		b.reached(file.name, name, &def)
		b.oneTypeEach(file.name, &def)
		valid := err == nil && b.sound(file.name, name, def.Checks) && b.accept(file.name, name, def.Validate())
		if !b.fits(file.name, name, &def) {
			continue
		}
		if valid {
			b.accept(file.name, name, a.AcceptService(def))
		}
		seen.add(b, "service", def.Key(), "", file.name)
		for _, c := range def.Checks {
			seen.add(b, "check", c.ID, def.Key(), file.name)
		}
		p.Services = append(p.Services, def)
	}
	for i, m := range b.checks {
		def, err := local.DecodeCheckInFile(b.path("checks", i), m)
		b.told("checks", i, err)
		file, _ := b.origin("checks", i)
		b.oneType(file.name, &def)
		name := fmt.Sprintf("check %q", cmp.Or(def.Name, def.ID))
		if err == nil && b.accept(file.name, name, def.Validate()) {
			b.accept(file.name, name, a.AcceptCheck(def))
		}
		seen.add(b, "check", def.Key(), def.ServiceID, file.name)
		p.Checks = append(p.Checks, def)
	}
	for i, m := range b.watches {
		w, err := watch.New(m)
		if err == nil && w.Handler == nil {
			err = errors.New("Must define a watch handler")
		}
		b.told("watches", i, err)
		p.Watches = append(p.Watches, w)
	}
}

// ids are the definitions of services and checks, by what they are and their IDs.
type ids map[[2]string][]definedIn

type definedIn struct {
	file string
	// Only the ID and the owner. A service has no owner, so it replaces its namesakes as a node's check does.
	def *local.CheckDefinition
}

// add warns of a definition that replaces an earlier one.
func (s ids) add(b *builder, what, id, owner, file string) {
	place, def := [2]string{what, strings.ToLower(id)}, &local.CheckDefinition{ID: id, ServiceID: owner}
	if id == "" {
		return
	}
	if i := slices.IndexFunc(s[place], func(earlier definedIn) bool { return def.Replaces(earlier.def) }); i >= 0 {
		where := "twice in " + file
		if other := s[place][i].file; other != file {
			where = "in " + other + " and in " + file
		}
		b.warnings = append(b.warnings, fmt.Sprintf("%s ID %q is defined %s: only the last definition is used. Give each "+
			"a unique id", what, id, where))
		s[place] = slices.Delete(s[place], i, i+1)
	}
	s[place] = append(s[place], definedIn{file, def})
}

// reached gives a service the address of its node, if its own is that of a program that listens everywhere.
func (b *builder) reached(file, name string, def *local.ServiceDefinition) {
	for _, d := range []*local.ServiceDefinition{def, def.Sidecar} {
		if d == nil {
			continue
		}
		if ip, err := netip.ParseAddr(d.Address); err == nil && ip.IsUnspecified() {
			b.warnings = append(b.warnings, fmt.Sprintf("%s uses the address of its node, because %s is not a reachable "+
				"address (%s)", name, ip, file))
			d.Address = ""
		}
	}
}

// fits tells whether the catalog has a place for a service. If it has none for the sidecar alone, that is taken out.
func (b *builder) fits(file, name string, def *local.ServiceDefinition) bool {
	service, sidecar := def.Unfit(b.out.Agent.Node.Server)
	skipped := &b.out.Agent.SkippedServices
	if def.Sidecar != nil && (service != nil || sidecar != nil) {
		*skipped = append(*skipped, def.SidecarID())
	}
	if service != nil {
		*skipped = append(*skipped, def.Key())
		b.warnings = append(b.warnings, fmt.Sprintf("%s is skipped: %s (%s)", name, logging.OneLine(service.Error()), file))
	} else if sidecar != nil {
		def.Sidecar = nil
		b.warnings = append(b.warnings, fmt.Sprintf("the sidecar of %s is skipped: %s (%s)", name,
			logging.OneLine(sidecar.Error()), file))
	}
	return service == nil
}

// sound tells whether all checks of a service are valid.
func (b *builder) sound(file, service string, checks []local.CheckDefinition) bool {
	sound := true
	for _, c := range checks {
		sound = b.accept(file, fmt.Sprintf("%s: check %q", service, cmp.Or(c.Name, c.ID)), c.Validate()) && sound
	}
	return sound
}

// accept tells whether a definition has no error, and adds the one that it has. Without the agent's flags, disabled
// scripts are only a warning, because a flag may enable them.
func (b *builder) accept(file, name string, err error) bool {
	switch {
	case err == nil:
		return true
	case b.filesOnly && errors.Is(err, local.ErrLocalScripts):
		b.warnings = append(b.warnings, fmt.Sprintf("%s: %v, or start it with -enable-local-script-checks (%s)", name, err,
			file))
	default:
		b.broken.add(fmt.Sprintf("%s: %v (%s)", name, err, file))
	}
	return false
}

// origin finds the definition at a place of a merged list: its file, and its place there.
func (b *builder) origin(list string, i int) (source, int) {
	for _, s := range b.sources {
		here, _ := s.values[list].([]any)
		if i < len(here) {
			return s, i
		}
		i -= len(here)
	}
	return source{}, i
}

// path is how the definition's file names it: service, or services[1].
func (b *builder) path(list string, i int) string {
	s, i := b.origin(list, i)
	if n := s.singles[list]; i >= n {
		return fmt.Sprintf("%s[%d]", list, i-n)
	}
	return strings.TrimSuffix(list, "s")
}

// told adds what is wrong with the form of a definition.
func (b *builder) told(list string, i int, err error) {
	if err != nil {
		s, _ := b.origin(list, i)
		b.broken.add(fmt.Sprintf("failed to parse %s: %s", s.name, several(strings.Split(err.Error(), "\n"))))
	}
}

// ServicesIn are the service definitions in files and folders, as the HTTP API takes them.
func ServicesIn(paths []string) (out []map[string]any, warnings []string, err error) {
	o := options{files: paths}
	sources, warnings, problems := o.sources()
	for _, s := range sources {
		written, p := s.read()
		problems = append(problems, p...)
		found, _ := written["services"].([]map[string]any)
		b := builder{sources: []source{s}}
		for i, m := range found {
			def, err := local.DecodeServiceInFile(b.path("services", i), m)
			b.told("services", i, err)
			b.oneTypeEach(s.name, &def)
			body, err := def.Body()
			b.told("services", i, err)
			out = append(out, body)
		}
		warnings, problems = append(warnings, b.warnings...), append(problems, b.broken...)
	}
	return out, warnings, problems.orNil()
}

// Section reads a section of files and folders, for a program that shares them with the agent. Inner keys have dots, as
// in log.level. The first object of a list counts like a single object, and the others have an index, as in a[1].b.
// A later block or file overrides an earlier one, but the keys in single must have the same value in all.
func Section(paths []string, name string, single ...string) (map[string]any, error) {
	o := options{files: paths}
	sources, _, problems := o.sources()
	out := map[string]any{}
	for _, s := range sources {
		section, _ := find(s.values, name).(map[string]any)
		spread("", section, out)
	}
	for _, key := range single {
		for _, s := range sources {
			written, _ := entrytext.Object(s.text) // its blocks are not merged; problems has the error
			if overridden(written, name+"."+key, out[key]) {
				return nil, fmt.Errorf("%s.%s %w", name, key, ErrSeveralValues)
			}
		}
	}
	return out, problems.orNil()
}

// ErrSeveralValues tells that repeated blocks or several files disagree about a key.
var ErrSeveralValues = errors.New("has several values")

// overridden tells whether any block has another value under a path than the final one.
func overridden(v any, path string, final any) bool {
	if path == "" {
		return v != nil && v != "" && fmt.Sprint(v) != fmt.Sprint(final)
	}
	name, rest, _ := strings.Cut(path, ".")
	switch v := sectionList(v).(type) {
	case map[string]any:
		return overridden(v[name], rest, final)
	case []map[string]any:
		return slices.ContainsFunc(v, func(block map[string]any) bool { return overridden(block, path, final) })
	}
	return false
}

func spread(above string, section, out map[string]any) {
	for name, v := range section {
		switch inner := sectionList(v).(type) {
		case map[string]any:
			spread(above+name+".", inner, out)
		case []map[string]any:
			for i, object := range inner {
				spread(above+name+when(i > 0, fmt.Sprintf("[%d]", i), "")+".", object, out)
			}
		default:
			out[above+name] = v
		}
	}
}
