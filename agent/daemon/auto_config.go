package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"concord/internal/text/usertext"

	"github.com/google/uuid"

	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/agent/node/datadir"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
	"concord/transport/certs"
)

// Introduction is how a new client agent gets its certificate, its settings, the gossip key and an ACL token.
type Introduction struct {
	// Token is a JSON Web Token that says which node this is. Without one, TokenFile has it, and may get another one.
	Token, TokenFile string
	// Servers are hosts with an optional port, or lines that package discover turns into them.
	Servers []string
}

func (i *Introduction) token() (string, error) {
	if i.Token != "" {
		return i.Token, nil
	}
	text, err := usertext.ReadFile(i.TokenFile)
	return strings.TrimSpace(string(text)), err
}

// introductionFile is where an agent keeps what the servers gave it, in its data directory.
const introductionFile = "auto-config.json"

// Introduced reads what an agent got when it introduced itself; nil: it has not done so yet.
func Introduced(dataDir string) (*Certified, error) {
	path := filepath.Join(dataDir, introductionFile)
	text, err := runner.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	got := new(Certified)
	if err == nil {
		err = json.Unmarshal(text, got)
	}
	if err == nil && got.Node == "" {
		got, err = introducedToConsul(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: remove the file to repeat auto_config with an intro token", path, err)
	}
	return got, nil
}

func save(dataDir string, got *Certified) error {
	text, err := json.Marshal(got)
	if err != nil {
		return err
	}
	return runner.WriteFile(filepath.Join(dataDir, introductionFile), text)
}

// keep saves another certificate. The settings are those of the introduction.
func (a *Agent) keep(got *Certified) error {
	before, err := Introduced(a.cfg.DataDir)
	if err != nil {
		return err
	}
	if before != nil {
		got.Settings = before.Settings
	}
	return save(a.cfg.DataDir, got)
}

var errNotIntroduced = errors.New("auto_config: this agent has not received its configuration from the servers yet")

// recall uses the certificate of the last run, so that the agent can start while no server answers.
func (a *Agent) recall() error {
	got, err := Introduced(a.cfg.DataDir)
	if err != nil {
		return err
	}
	if got == nil {
		return errNotIntroduced
	}
	if got.Node != a.cfg.Node.Name {
		return fmt.Errorf("auto_config: this agent was configured as %q, not %q: "+
			"remove %s to repeat auto_config with an intro token",
			got.Node, a.cfg.Node.Name, filepath.Join(a.cfg.DataDir, introductionFile))
	}
	_, err = a.present(got)
	return err
}

// Introduce gets from the servers what a new client agent needs, and keeps it in the data directory. It returns when
// that is done, or ctx ends. cfg need not have what the servers tell.
func Introduce(ctx context.Context, cfg *Config) error {
	data, err := datadir.Open(cfg.DataDir)
	if err != nil {
		return err
	}
	defer data.Close()
	a := &Agent{cfg: *cfg, log: cfg.Log, ctx: ctx}
	a.cfg.TLS.Enroll = true
	if a.certs, err = certs.Open(a.cfg.TLS); err != nil {
		return err
	}
	for retry := enrollRetryMin; ; retry = min(2*retry, enrollRetryMax) {
		got, err := a.introduce(ctx, true)
		if err == nil {
			a.log.Info("agent: auto_config succeeded, received the configuration from the servers")
			return save(cfg.DataDir, got)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		wait := retry/2 + rand.N(retry/2)
		a.log.Warn("agent: auto_config failed, will retry", "error", err, "retry", wait)
		if !sleep.For(a.ctx, wait) {
			return ctx.Err()
		}
	}
}

// introduceAgain gets another certificate for an agent whose last one has ended.
func (a *Agent) introduceAgain() (time.Duration, error) {
	got, err := a.introduce(a.ctx, false)
	if err != nil {
		return 0, err
	}
	return a.use(got)
}

// introduce asks one server after the other. first: this agent needs settings and a token, too.
func (a *Agent) introduce(ctx context.Context, first bool) (*Certified, error) {
	i := a.cfg.Introduction
	token, err := i.token()
	if err != nil {
		return nil, fmt.Errorf("auto_config.intro_token_file: %w", err)
	}
	servers, err := a.resolve(ctx, a.discover(ctx, a.log, i.Servers), a.cfg.ServerPort)
	if len(servers) == 0 {
		return nil, errors.Join(errors.New("auto_config.server_addresses has no address"), err)
	}
	var errs []error
	for _, server := range servers {
		got, err := a.introduceTo(ctx, server.String(), token, first)
		if err == nil {
			return got, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", server, err))
	}
	return nil, errors.Join(errs...)
}

func (a *Agent) introduceTo(ctx context.Context, server, token string, first bool) (*Certified, error) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	d := a.dialer()
	d.TLS = a.certs.Introduction()
	c, err := d.DialContext(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	q := a.question()
	q.Intro, q.First = token, first
	return exchange(c, q)
}

// introduced has the intro token of a new agent checked, and returns the settings for it.
func (e *enroller) introduced(ctx context.Context, q *enrollRequest) (map[string]any, error) {
	cfg, proof := &e.agent.cfg, &wire.Proof{Bearer: q.Intro}
	if q.First {
		proof.SecretID = uuid.NewString()
	}
	resp := e.agent.Do(ctx, &wire.Request{Procedure: &wire.Introduce{Node: q.Node, Proof: proof}})
	if resp.Code != wire.OK {
		return nil, errors.New(resp.Err)
	}
	if !q.First {
		return nil, nil
	}
	settings := maps.Clone(cfg.Told)
	if settings == nil {
		settings = map[string]any{}
	}
	if cfg.Node.ACL.Enabled {
		settings["acl.tokens.agent"] = proof.SecretID
	}
	key, err := e.agent.gossipKey()
	if err != nil {
		return nil, err
	}
	if key != "" {
		settings["encrypt"] = key
	}
	var join []string
	err = e.agent.runner.Call(ctx, func(n *node.Node) { join = n.GossipServers() })
	settings["retry_join"] = join
	return settings, err
}

// introducedTokens recognizes the tokens that auto_config has issued, here or in Consul.
func introducedTokens() archive.Credentials {
	return archive.Credentials{Cluster: func(t *catalog.Token) bool {
		nodes := t.NodeIdentities
		return len(nodes) == 1 && t.Description == node.IntroducedDescription(nodes[0].NodeName)
	}}
}
