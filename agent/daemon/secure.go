package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/daemon/admission"
	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/agent/node/datadir"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/sys/sleep"
	"concord/swim"
)

// Enter makes this agent a member of a closed cluster before it starts. cfg need not have what only members know.
func Enter(ctx context.Context, cfg *Config, secret admission.Secret) error {
	data, err := datadir.Open(cfg.DataDir)
	if err != nil {
		return err
	}
	defer data.Close()
	id, err := data.FoundID()
	if err == nil && id != "" {
		err = forgetCluster(cfg)
	}
	if err != nil {
		return err
	}
	if err := writePid(cfg.PidFile); err != nil { // the agent may wait here for long
		return err
	}
	port := strconv.Itoa(cfg.SerfPort)
	expect := cfg.Node.Expect
	if cfg.Node.Bootstrap {
		expect = 1
	}
	a := &Agent{cfg: *cfg, log: cfg.Log}
	ctx, cancel := context.WithCancel(ctx) // for the lookups that are still under way
	defer cancel()
	return admission.Enter(ctx, admission.Config{Folder: admission.In(cfg.DataDir), Secret: secret, Node: cfg.Node.Name,
		Datacenter: cfg.Node.Datacenter, Domain: cfg.DNS.Domain, Server: cfg.Node.Server, Expect: expect,
		Listen: net.JoinHostPort(cfg.BindLAN.String(), port), Advertise: cfg.Advertise, Log: cfg.Log,
		Addresses: cfg.subject().Addresses, Network: a.leavingFrom(cfg.BindLAN),
		Join: func(ctx context.Context) ([]string, error) {
			at := a.addressesToAsk(ctx, false) // the invitation is for the cluster at retry_join
			return at.named, at.missing
		}})
}

// forgetCluster prepares a used data directory without credentials for an admission, which may be to another cluster.
// A client agent keeps its services. A server's log could be that of other keys.
func forgetCluster(cfg *Config) error {
	const page = `Follow "Secure a running cluster" in the manual`
	_, err := os.Lstat(filepath.Join(cfg.DataDir, "serf"))
	switch open := !admission.In(cfg.DataDir).Exists(); {
	case open && cfg.Node.Server:
		return fmt.Errorf("secure: %s has the data of a server that runs without secure, which cannot be turned on in "+
			"place. Keep the directory, and start without secure to go on as before. %s: new secure servers load a "+
			"snapshot of this data as initial.snap", cfg.DataDir, page)
	case open && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("secure: %s is of an agent that runs without secure. %s: once the servers are secure, move "+
			"only its directory serf aside, so that the agent keeps its services", cfg.DataDir, page)
	case cfg.Node.Server:
		return fmt.Errorf("secure: %s has lost the file secure/member.json: restore it. If the other servers have a "+
			"leader, you can instead move the directory aside, and join with a new join secret", cfg.DataDir)
	}
	for _, name := range []string{node.SavedCluster, node.SavedPeers, node.SavedKeyring} {
		if err := os.Remove(filepath.Join(cfg.DataDir, "serf", name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// openSecure writes the files of a secure cluster that follow from secure/member.json, if they are lost or outdated.
func (a *Agent) openSecure() error {
	if !a.cfg.Secure {
		return nil
	}
	if err := admission.In(a.cfg.DataDir).Restore(); err != nil || !a.cfg.Node.Server {
		return err
	}
	return a.certifyServer()
}

// openGatekeeper returns what lets new members into a closed cluster; nil: this agent does not.
func (a *Agent) openGatekeeper() (func(net.Conn), error) {
	if !a.cfg.Secure || !a.cfg.Node.Server {
		return nil, nil
	}
	d := &admission.Gatekeeper{Folder: admission.In(a.cfg.DataDir), Datacenter: a.cfg.Node.Datacenter,
		GossipKey: a.gossipKey, Token: a.tokenFor, TokenOf: a.tokenOf, Cluster: a.clusterID, OnRival: a.noteRival,
		InQuorum: func() bool { _, is := a.standing(); return is }}
	return func(c net.Conn) { d.Serve(a.ctx, c) }, d.Open(a.log)
}

// gossipKey is the one that this agent encrypts with now; empty: it does not encrypt.
func (a *Agent) gossipKey() (string, error) {
	var keys []string
	if err := a.runner.Call(a.ctx, func(n *node.Node) { keys = n.Keys().LANKeys() }); err != nil || len(keys) == 0 {
		return "", err
	}
	return keys[0], nil
}

// tokenFor makes the ACL token of a client agent. It allows what the agent of that node needs, and nothing else.
func (a *Agent) tokenFor(ctx context.Context, name, id string) (string, error) {
	if taken, err := a.nameTaken(ctx, name, id); taken || err != nil {
		return "", cmp.Or(err, admission.ErrTaken)
	}
	t := node.AgentToken(name, a.cfg.Node.Datacenter, uuid.NewString(), time.Now())
	// There is one if an earlier agent had the name, or if this one asked before and never heard the answer.
	if err := a.asServers(ctx, &catalog.DeleteToken{AccessorID: t.AccessorID}); err != nil {
		return "", err
	}
	return t.SecretID, a.writeToken(ctx, t)
}

// nameTaken tells whether an agent with a node ID may not get a token for a name. A client agent that runs holds its
// name itself. Every member can learn its ID, so that counts only while the name has no token to take away.
func (a *Agent) nameTaken(ctx context.Context, name, id string) (bool, error) {
	taken, itself := false, false
	err := a.runner.Call(ctx, func(n *node.Node) {
		taken = n.Taken(name)
		itself = slices.ContainsFunc(n.Members(), func(m swim.Member) bool {
			return m.Name == name && m.ID == id && m.State.IsLive() && !slices.Contains(n.GossipServers(), m.Addr.String())
		})
	})
	if err != nil || taken && !itself {
		return taken, err
	}
	if taken {
		if secret, err := a.tokenOf(ctx, name); secret != "" || err != nil {
			return true, err
		}
	}
	return a.hasNode(ctx, name)
}

// tokenOf returns the secret of a client agent's token; empty: it has none.
func (a *Agent) tokenOf(ctx context.Context, name string) (string, error) {
	t, err := a.findToken(ctx, &catalog.TokensQuery{Accessor: node.AgentAccessor(name, a.cfg.Node.Datacenter)})
	if t == nil {
		return "", err
	}
	return t.SecretID, nil
}

// issuedTokens recognizes the kinds of tokens that a secure cluster issues. Those of the servers and the operator
// have random accessor IDs, and a client agent knows neither secret.
func issuedTokens() archive.Credentials {
	return archive.Credentials{
		Agent: func(t *catalog.Token) bool {
			return slices.ContainsFunc(t.NodeIdentities, func(n catalog.NodeIdentity) bool {
				return t.AccessorID == node.AgentAccessor(n.NodeName, n.Datacenter)
			})
		},
		Cluster: func(t *catalog.Token) bool {
			return t.Description == catalog.InitialDescription || t.Description == catalog.OperatorDescription
		}}
}

func (a *Agent) writeToken(ctx context.Context, t *catalog.Token) error {
	return a.asServers(ctx, &catalog.WriteToken{Token: *t, Create: true})
}

// asServers gives a command in the name of the servers. Their own token allows it, whatever operators give this agent.
func (a *Agent) asServers(ctx context.Context, c catalog.Command) error {
	return a.Do(ctx, &wire.Request{Token: catalog.Fingerprint(a.cfg.Node.ACL.InitialManagement),
		Command: wire.AppendCommand(nil, c)}).Failure(nil)
}

// hasNode tells whether the catalog has a node without an agent under a name. It belongs to those who registered it.
func (a *Agent) hasNode(ctx context.Context, name string) (bool, error) {
	resp := a.Do(ctx, &wire.Request{Token: catalog.Fingerprint(a.cfg.Node.ACL.InitialManagement),
		Read: &wire.Read{Query: &catalog.NodeServicesQuery{Node: name}}})
	if resp.Code != wire.OK {
		return false, errors.New(resp.Err)
	}
	found, _ := resp.Answer.Value.(*catalog.NodeServices)
	return found != nil && found.Node != nil && found.Node.ID == "", nil
}

// hasToken tells whether a token with a secret is there.
func (a *Agent) hasToken(ctx context.Context, secret string) (bool, error) {
	t, err := a.findToken(ctx, &catalog.TokensQuery{Secret: catalog.Fingerprint(secret)})
	return t != nil, err
}

// findToken returns the one token of a query; nil: it is not there.
func (a *Agent) findToken(ctx context.Context, q *catalog.TokensQuery) (*catalog.Token, error) {
	resp := a.Do(ctx, &wire.Request{Token: catalog.Fingerprint(a.cfg.Node.ACL.InitialManagement),
		Read: &wire.Read{Query: q}})
	if resp.Code != wire.OK {
		return nil, errors.New(resp.Err)
	}
	if found := resp.Answer.Value.([]*catalog.Token); len(found) > 0 {
		return found[0], nil
	}
	return nil, nil
}

// welcomeOperator makes the token of the cluster's operator work, and says once where it is. The server that began the
// cluster has it in a file. An operator may delete the token later, and nothing brings it back.
func (a *Agent) welcomeOperator() {
	in := admission.In(a.cfg.DataDir)
	secret, err := os.ReadFile(in.NewOperatorToken())
	if err != nil {
		return // it works already, or is at another server
	}
	t := &catalog.Token{AccessorID: uuid.NewString(), SecretID: strings.TrimSpace(string(secret)),
		Description: catalog.OperatorDescription, CreateTime: time.Now(),
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}}
	for {
		err := a.makeToken(t)
		if err == nil {
			break
		}
		if a.log.Debug("secure: cannot create the operator's token yet",
			"error", err); !sleep.For(a.ctx, enrollRetryMin) {
			return
		}
	}
	if err := os.Rename(in.NewOperatorToken(), in.OperatorToken()); err != nil {
		a.log.Error("secure: cannot rename the file with the operator's token", "error", err)
		return
	}
	a.log.Info("secure: the cluster is secured, and this file contains the management token", "file",
		in.OperatorToken())
}

// makeToken makes a token, unless an earlier try has done it.
func (a *Agent) makeToken(t *catalog.Token) error {
	ctx, cancel := context.WithTimeout(a.ctx, enrollTimeout)
	defer cancel()
	if there, err := a.hasToken(ctx, t.SecretID); there || err != nil {
		return err
	}
	return a.writeToken(ctx, t)
}
