// Package survey tells what of a snapshot Concord leaves out or cannot use. It applies to the restored records the
// checks that the HTTP API applies to new ones. Restores, `snapshot inspect` and `migrate check` all ask it.
package survey

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/envoy/bootstrap"
	"concord/agent/mesh/follow"
	"concord/agent/node/archive"
	"concord/agent/node/login"
	"concord/catalog"
	"concord/catalog/acl/policy"
)

// Survey is what will be different after a restore.
type Survey struct {
	// Missing are left out. Unusable are restored, but do not work.
	Missing, Unusable archive.Faults
	// Trimmed are checks that are restored without the fields that Concord does not store.
	Trimmed archive.Faults
	// Guarded work, but ACLs refuse the next registration of their kind without a further permission.
	Guarded archive.Faults
	// Unbound are auth methods that work only for JWTs without an audience, while Consul admits any audience.
	Unbound archive.Faults
	// Misspelt are policies that keep their effect, but whose rules would be refused in a new policy.
	Misspelt archive.Faults
	// Replaced are settings of the state before the restore, and what has become of them.
	Replaced archive.Faults
	// Kept are tokens that the snapshot lacks, and that stay valid. Revoked stay deleted. Revived are valid again.
	Kept, Revoked, Revived archive.Faults

	accessors   []string // of all revived tokens
	datacenters []string // of Consul's federation
}

// Of surveys a state. Concord has accepted all that is in its own snapshots, so there it only tells what is missing.
func Of(state *archive.State) *Survey {
	s := &surveyor{Survey: Survey{Missing: state.Missing, Trimmed: state.Trimmed, Replaced: state.Replaced,
		datacenters: state.Datacenters(), Kept: state.Kept, Revoked: state.Revoked, Revived: state.Revived,
		accessors: state.RevivedAccessors}, state: state}
	if state.OfConsul() {
		s.entries()
		s.authMethods()
		s.policies()
		s.authority()
		s.proxies()
	}
	return &s.Survey
}

// aboutTokens begins the headings of the last parts of a survey, which are no exceptions from the snapshot.
const aboutTokens = "Tokens that "

// HasExceptions tells whether the text of a survey names more than tokens.
func HasExceptions(text string) bool { return text != "" && !strings.HasPrefix(text, aboutTokens) }

// accessorsPerLine keeps a line of the log short enough for syslog.
const accessorsPerLine = 100

// part is a list with its heading for people, and its event for logs.
type part struct {
	heading, event string
	faults         archive.Faults
}

func (s *Survey) parts() []part {
	return slices.DeleteFunc([]part{
		{"Not restored:", "records of the snapshot were not restored", s.Missing},
		{"Restored, but will not work:", "restored records will not work", s.Unusable},
		{"Restored without some fields:", "restored checks have lost fields", s.Trimmed},
		{"Restored, but new instances need another permission:", "new instances of restored proxies need mesh:write",
			s.Guarded},
		{"Restored, but logins may fail:", "restored auth methods need BoundAudiences", s.Unbound},
		{"Settings from before the restore:", "the snapshot lacks settings from before the restore", s.Replaced},
		{aboutTokens + "stay valid, although the snapshot lacks them:", "tokens that the snapshot lacks stay valid", s.Kept},
		{aboutTokens + "stay revoked, unless you restore with -revive-tokens:", "revoked tokens of the snapshot stay revoked",
			s.Revoked},
		{aboutTokens + "are valid again (the agent's log has the accessor IDs of all):",
			"the restore has made deleted tokens valid again", s.Revived},
	}, func(p part) bool { return len(p.faults) == 0 })
}

// Empty tells that nothing will be different.
func (s *Survey) Empty() bool { return len(s.parts()) == 0 }

func (s *Survey) String() string {
	var lines []string
	for _, p := range s.parts() {
		lines = append(lines, p.heading)
		for _, f := range p.faults {
			lines = append(lines, f.String())
		}
	}
	return strings.Join(lines, "\n")
}

// Log writes a warning for each kind of records, and one if the datacenter was federated.
func (s *Survey) Log(log hclog.Logger, component string) {
	if len(s.datacenters) > 1 {
		log.Warn(component+": the snapshot is from a federation, and Concord does not federate with Consul: "+
			"migrate all datacenters", "datacenters", s.datacenters)
	}
	for _, p := range s.parts() {
		for _, f := range p.faults {
			log.Warn(component+": "+p.event, "kind", f.Kind, "count", f.Count, "records", f.Records)
		}
	}
	for ids := range slices.Chunk(s.accessors, accessorsPerLine) {
		log.Warn(component+": revived tokens: delete those that you had revoked", "accessors", ids)
	}
}

type surveyor struct {
	Survey
	state *archive.State
}

// read answers a query. What cannot be read cannot be used either.
func read[T any](s *surveyor, q catalog.Query) T {
	v, err := s.state.Read(q)
	s.unusable("State", fmt.Sprintf("%T", q), err)
	value, _ := v.(T)
	return value
}

func (s *surveyor) unusable(kind, name string, why error) {
	if why != nil {
		s.Unusable.Add(kind, strconv.Quote(name), why)
	}
}

// entries also compiles the discovery chains, which may need an entry that was left out.
func (s *surveyor) entries() {
	var routed []string
	for _, e := range read[[]*catalog.ConfigEntry](s, &catalog.ConfigEntriesQuery{}) {
		s.unusable("ConfigEntry", e.Kind+"/"+e.Name, bootstrap.Check(e.Entry()))
		if slices.Contains(follow.Routing, e.Kind) {
			routed = append(routed, e.Name)
		}
	}
	slices.Sort(routed)
	for _, name := range slices.Compact(routed) {
		// No error depends on the name of the datacenter.
		chain := read[*catalog.CompiledChain](s, &catalog.ChainQuery{Service: name, Datacenter: "local"})
		if chain != nil && chain.Err != "" {
			s.unusable("DiscoveryChain", name, errors.New(chain.Err))
		}
	}
}

func (s *surveyor) authMethods() {
	for _, m := range read[[]*catalog.AuthMethod](s, &catalog.AuthMethodsQuery{}) {
		if err := login.Check(m); err != nil {
			s.unusable("ACLAuthMethod", m.Name, err)
			continue
		}
		if why := login.CheckAudiences(m); why != nil {
			s.Unbound.Add("ACLAuthMethod", strconv.Quote(m.Name), why)
		}
		for _, rule := range read[[]*catalog.BindingRule](s, &catalog.BindingRulesQuery{AuthMethod: m.Name}) {
			_, err := login.CheckRule(m, rule)
			s.unusable("ACLBindingRule", m.Name+"/"+rule.ID, err)
		}
	}
}

func (s *surveyor) policies() {
	for _, p := range read[[]*catalog.Policy](s, &catalog.PoliciesQuery{}) {
		if why := policy.CheckIgnored(p.Rules); why != nil {
			s.Misspelt.Add("ACLPolicy", strconv.Quote(p.Name), why)
		}
	}
}

func (s *surveyor) authority() {
	if a := read[*catalog.Authority](s, &catalog.AuthorityQuery{}); a != nil && a.Config != nil {
		_, _, err := authority.ParseSettings(a.Config.Provider, a.Config.Config)
		s.unusable("ConnectCAConfig", a.Config.Provider, err)
	}
}

var errCode = errors.New("it has raw Envoy settings or an extension with code, so its token needs mesh:write")

// proxies names each service once. Without tokens, ACLs are off.
func (s *surveyor) proxies() {
	if len(read[[]*catalog.Token](s, &catalog.TokensQuery{})) == 0 {
		return
	}
	named := map[string]bool{}
	for _, i := range read[[]*catalog.ServiceNode](s, &catalog.InstancesQuery{}) {
		if !named[i.ServiceName] && len(i.ServiceProxy.Code()) > 0 {
			named[i.ServiceName] = true
			s.Guarded.Add("Proxy", strconv.Quote(i.ServiceName), errCode)
		}
	}
}
