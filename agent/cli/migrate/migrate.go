// Package migrate looks at a running Consul, and says what a migration to Concord would lose or break. It only reads.
// Each thing that it can find is a row in losses or rules.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/agent/api/survey"
	"concord/agent/cli/doctor"
	"concord/agent/internal/tempfile"
	"concord/agent/mesh/authority"
	"concord/agent/node/archive"
	"concord/catalog"
)

// API reads from one of Consul's agents.
type API interface {
	Address() string
	Get(path string, query url.Values, v any) error
	Follow(ctx context.Context, path string, query url.Values) (io.ReadCloser, error)
}

// agent has what the check needs of /v1/agent/self.
type agent struct {
	Config struct {
		NodeName, Datacenter, Version string
		Server                        bool
	}
	DebugConfig struct {
		doctor.Protection
		PrimaryDatacenter, VersionMetadata string
		ConsulRaftElectionTimeout          string
		LeaveOnTerm, SkipLeaveOnInt        bool
		ACLTokenReplication                bool
		ConnectCAConfig                    map[string]any
		DefaultIntentionPolicy             string
		HTTPBlockEndpoints                 []string
	}
	Stats map[string]map[string]string
}

// datacenter is what Consul says of itself, and what the rehearsal has shown.
type datacenter struct {
	agents []agent // those that were asked
	raft   struct{ Servers []server }
	all    []string // the datacenters of the federation

	settings   settings
	survey     *survey.Survey
	ca         *authority.Settings // nil: the mesh CA is not in Vault
	traffic    archive.Faults      // records with which calls may stop
	introduced []string            // nodes with auto_config
	inMesh     []string            // nodes with an agent, and with a proxy or a native service
	bytes      int64
	// save and load are how long it took to get the snapshot, and to read it into a store.
	save, load time.Duration
}

type server struct {
	Node  string
	Voter bool
}

// Check asks agents of one datacenter, and returns its findings: problems first. Accepted problems become notes.
// agentArgs are the arguments of a Consul agent on this host, if they are known.
func Check(ctx context.Context, agents []API, accepted []string, agentArgs ...string) ([]doctor.Finding, error) {
	d := new(datacenter)
	if err := d.settings.read(agentArgs); err != nil {
		return nil, err
	}
	for _, api := range agents {
		if err := d.meet(api); err != nil {
			return nil, fmt.Errorf("%s: %w", api.Address(), err)
		}
	}
	api := agents[0]
	err := api.Get("/v1/operator/raft/configuration", nil, &d.raft)
	if err == nil {
		err = api.Get("/v1/catalog/datacenters", nil, &d.all)
	}
	if err == nil {
		err = d.rehearse(ctx, api)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: the check needs a leader, and a management token", api.Address(), err)
	}
	return d.findings(accepted), nil
}

var errConcord = errors.New("this agent runs Concord: ask one that runs Consul")

func (d *datacenter) meet(api API) error {
	var a agent
	switch err := api.Get("/v1/agent/self", nil, &a); {
	case err != nil:
		return err
	case strings.Contains(a.Config.Version+a.DebugConfig.VersionMetadata, "concord"):
		return errConcord
	case len(d.agents) > 0 && a.Config.Datacenter != d.name():
		return fmt.Errorf("this agent is in %q, not in %q: check one datacenter at a time", a.Config.Datacenter, d.name())
	}
	d.agents = append(d.agents, a)
	return nil
}

func (d *datacenter) name() string { return d.agents[0].Config.Datacenter }

// defaultAllow tells whether calls that no intention concerns are allowed.
func (d *datacenter) defaultAllow() bool {
	c := &d.best().DebugConfig
	if c.DefaultIntentionPolicy != "" {
		return c.DefaultIntentionPolicy == "allow"
	}
	return !c.ACLsEnabled || c.ACLResolverSettings.ACLDefaultPolicy != "deny"
}

// rehearse does with a snapshot what the migration does, up to the point where servers would get it.
func (d *datacenter) rehearse(ctx context.Context, api API) error {
	f, err := tempfile.Create("", "snapshot-*.tmp") // it has secrets
	if err != nil {
		return err
	}
	defer f.Close()
	begun := time.Now()
	body, err := api.Follow(ctx, "/v1/snapshot", nil)
	if err != nil {
		return err
	}
	defer body.Close()
	if d.bytes, err = io.Copy(f, body); err != nil {
		return err
	}
	d.save = time.Since(begun)
	state, err := archive.Load(io.NewSectionReader(f, 0, d.bytes), "")
	if err != nil {
		return err
	}
	defer state.Close()
	d.load, d.survey = time.Since(begun)-d.save, survey.Of(state)
	if d.traffic, err = survey.Traffic(state, d.defaultAllow()); err != nil {
		return err
	}
	tokens, err := state.Read(&catalog.TokensQuery{})
	if err != nil {
		return err
	}
	for _, t := range tokens.([]*catalog.Token) {
		if strings.HasPrefix(t.Description, "Auto Config Token") && len(t.NodeIdentities) == 1 {
			d.introduced = append(d.introduced, t.NodeIdentities[0].NodeName)
		}
	}
	return errors.Join(d.readCA(state), d.readMesh(state))
}

// readMesh notes the hosts whose agents have the certificates of services.
func (d *datacenter) readMesh(state *archive.State) error {
	v, err := state.Read(&catalog.InstancesQuery{})
	all, _ := v.([]*catalog.ServiceNode)
	for _, i := range all {
		if _, ofAgent := i.NodeMeta["consul-network-segment"]; ofAgent && (i.ServiceKind != "" || i.ServiceConnect.Native) {
			d.inMesh = append(d.inMesh, i.Node)
		}
	}
	return err
}

func (d *datacenter) findings(accepted []string) (found []doctor.Finding) {
	for _, l := range losses {
		found = append(found, l.findings(d.survey, accepted)...)
	}
	for _, r := range rules {
		f := doctor.Finding{Name: r.name, Severity: r.severity, What: r.find(d), Remedy: r.remedy, Lines: true}
		if slices.Contains(accepted, f.Name) {
			f.Severity = doctor.Note
		}
		if f.What != "" {
			found = append(found, f)
		}
	}
	isNote := func(f doctor.Finding) bool { return f.Severity == doctor.Note }
	return append(slices.DeleteFunc(slices.Clone(found), isNote),
		slices.DeleteFunc(found, func(f doctor.Finding) bool { return !isNote(f) })...)
}
