//go:build system

package agenttest

import (
	"fmt"
	"strings"
)

// production is a federation and a peer, set up as the guides ask: mTLS, ACLs that deny, and tokens for replication and
// for each agent that have no more permissions than they need. Requests of the test carry RootToken.
type production struct {
	primary, secondary *Cluster // dc1 and dc2
	peer               *Cluster // the cluster "partner", which dials dc1
}

const (
	// discoveryRules are those of the anonymous token, for DNS.
	discoveryRules = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }
		query_prefix "" { policy = "read" }`
	replicationRules = `acl = "write" operator = "write" service_prefix "" { policy = "read" intentions = "read" }`
	anonymousToken   = "/v1/acl/token/00000000-0000-0000-0000-000000000002"
)

// startProduction adds a configuration to that of each agent, and waits until the clusters reach each other.
func startProduction(w *World, config string, serverConfig ...string) *production {
	p := &production{primary: startGuarded(w, "dc1", nil, config, serverConfig...),
		peer: startGuarded(w, "partner", nil, config)}
	p.secondary = startGuarded(w, "dc2", p.primary, config)
	server, partner := p.primary.Servers[0], p.peer.Servers[0]
	partner.run("peering", "establish", "-name=dc1", "-peering-token="+server.peeringToken("partner"))
	server.awaitText("/v1/peering/partner", `"ACTIVE"`, true)
	partner.awaitText("/v1/peering/dc1", `"ACTIVE"`, true)
	for _, a := range p.primary.Agents() {
		a.awaitText("/v1/catalog/nodes?dc=dc2", p.secondary.Clients[0].Name, true)
	}
	return p
}

// startGuarded starts a server and a client agent, each with a local token that has only the identity of its node.
func startGuarded(w *World, name string, primary *Cluster, config string, serverConfig ...string) *Cluster {
	tokens := fmt.Sprintf("tokens { initial_management = %q }", RootToken)
	if primary != nil {
		tokens = fmt.Sprintf("enable_token_replication = true, tokens { replication = %q }",
			primary.Servers[0].tokenWith("replication", replicationRules, "/v1/acl/token").SecretID)
	}
	c := w.NewCluster(Spec{Datacenter: name, Servers: 1, Clients: 1, Primary: primary, TLS: true,
		ServerConfig: `addresses { grpc_tls = "0.0.0.0" }, ports { grpc_tls = 8503 }, acl { ` + tokens + " }",
		Config: config + `
			connect { enabled = true }, acl { enabled = true, default_policy = "deny", enable_token_persistence = true }`})
	server, client := c.Servers[0], c.Clients[0]
	server.Name, client.Name = name+"-server", name+"-client"
	server.Token, client.Token = RootToken, RootToken
	server.Config = append(server.Config, serverConfig...)
	server.Start().awaitText("/v1/acl/tokens", "global-management", true)
	if primary == nil {
		server.tokenWith("discovery", discoveryRules, anonymousToken)
	}
	server.awaitText(anonymousToken, "discovery", true)
	own := func(a *Agent) string {
		return server.create("/v1/acl/token",
			fmt.Sprintf(`{"Local":true,"NodeIdentities":[{"NodeName":%q,"Datacenter":%q}]}`, a.Name, name)).SecretID
	}
	server.run("acl", "set-agent-token", "agent", own(server))
	client.Config = append(client.Config, fmt.Sprintf("acl { tokens { agent = %q } }", own(client)))
	c.Start()
	for _, a := range c.Agents() {
		a.awaitText("/v1/catalog/node/"+a.Name, `"wan"`, true) // the agent has synced
	}
	server.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
	return c
}

// tokenWith creates a policy, and writes the token at a path with it.
func (a *Agent) tokenWith(policy, rules, path string) aclRecord {
	a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, policy, rules))
	return a.create(path, fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, policy))
}

func (a *Agent) peeringToken(peer string) string {
	return strings.TrimSpace(a.run("peering", "generate-token", "-name="+peer))
}
