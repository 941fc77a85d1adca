package config

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/internal/text/usertext"
	"concord/internal/version"
)

func (b *builder) aclKeys() []key {
	p := &b.out.Agent
	c, t := &p.Node.ACL, &p.ACL.Tokens
	const settings = "ACLResolverSettings."
	return []key{
		{name: "acl.enabled", to: &c.Enabled, shown: "ACLsEnabled",
			help: "Enable ACLs. All agents of a datacenter need the same value."},
		{name: "keep_acls", to: &p.ACL.Keep,
			help: "A server refuses to start without ACLs if its data had them. The package sets it where the settings of " +
				"an earlier agent are lost."},
		{name: "allow_unauthenticated_servers", to: &p.AllowStrangers, reloads: true,
			help: "Accept that any host that reaches the server port can join as a server, and so bypass ACLs that deny by " +
				"default. Without this key, a gossip key or mTLS, such a server bootstraps no new cluster, and lets no " +
				"upgrade finish."},
		{name: "acl.default_policy", to: &b.defaultPolicy, def: "allow", shown: settings + "ACLDefaultPolicy",
			help: "The decision for a request that no rule of its token matches: allow or deny."},
		{name: "acl.down_policy", to: (*string)(&p.ACL.Down), def: string(daemon.ExtendCache),
			shown: settings + "ACLDownPolicy",
			help: "What a client agent does when no server can resolve a token: allow, deny, or use the expired cache entry " +
				"(extend-cache). With async-cache it uses an expired entry at once, and refreshes it in the background. The " +
				"key also applies to servers without token replication while the primary datacenter is unreachable: with deny, " +
				"cached tokens expire after acl.token_ttl. With any other value, including allow, they keep their permissions."},
		{name: "acl.token_ttl", to: &b.tokenTTL, def: 30 * time.Second, shown: settings + "ACLTokenTTL",
			help: "How long a client agent caches the permissions of a token. Also how long a server without token " +
				"replication caches tokens of the primary datacenter (at least 2s)."},
		{name: "acl.policy_ttl", to: &b.policyTTL, def: 30 * time.Second, shown: settings + "ACLPolicyTTL",
			help: "How long policies are cached. A token, its roles and its policies are cached together, so the shortest of " +
				"the three TTLs applies."},
		{name: "acl.role_ttl", to: &b.roleTTL, shown: settings + "ACLRoleTTL",
			help: "How long roles are cached; 0s: acl.policy_ttl."},
		{name: "acl.enable_key_list_policy", to: &c.ListKeys, shown: "ACLEnableKeyListPolicy",
			help: "Require the list permission to list keys."},
		{name: "acl.enable_token_persistence", to: &b.keepTokens, shown: "ACLTokens.EnablePersistence", reloads: true,
			help: "Persist agent tokens that are set over the API in the data directory."},
		{name: "acl.enable_token_replication", to: &c.CopyTokens, shown: "ACLTokenReplication",
			help: "Replicate all global tokens from the primary datacenter. Otherwise servers fetch each one when it is " +
				"used, and cache it."},
		{name: "acl.tokens.initial_management", to: &c.InitialManagement,
			help: "Secret of an initial management token. The leader creates it only once, so it is not recreated if you " +
				"delete it."},
		{name: "acl.tokens.default", to: &t.Default, reloads: true,
			help: "Token for requests that carry none. The agent also uses it if acl.tokens.agent is not set."},
		{name: "acl.tokens.agent", to: &t.Agent, reloads: true,
			help: "Token for the agent's own requests, such as anti-entropy. It needs node:write on the agent's node."},
		{name: "acl.tokens.agent_recovery", to: &t.Recovery, reloads: true,
			help: "Secret that authorizes the management of this agent even when no server is reachable."},
		{name: "acl.tokens.config_file_service_registration", to: &t.Configured, reloads: true,
			help: "Token for registering services and checks from configuration files that have no token of their own."},
		{name: "acl.tokens.dns", to: &t.DNS, reloads: true,
			help: "Token for DNS queries; by default acl.tokens.default."},
		{name: "acl.tokens.replication", to: &t.Replication, reloads: true,
			help: "Token with which servers replicate policies, roles and tokens from the primary datacenter."},
	}
}

func (b *builder) acl() {
	p := &b.out.Agent
	switch b.defaultPolicy {
	case "allow", "deny":
		p.Node.ACL.Open = b.defaultPolicy == "allow"
	default:
		b.invalid("acl.default_policy", "unsupported value %q: use allow or deny", b.defaultPolicy)
	}
	switch p.ACL.Down {
	case daemon.ExtendCache, daemon.AsyncCache, daemon.DownAllow, daemon.DownDeny:
	default:
		b.invalid("acl.down_policy", "unsupported value %q: use extend-cache, async-cache, allow or deny", p.ACL.Down)
	}
	p.ACL.TTL = min(b.tokenTTL, b.policyTTL)
	if b.roleTTL > 0 {
		p.ACL.TTL = min(p.ACL.TTL, b.roleTTL)
	}
	if dir := value[string](b, "data_dir"); b.keepTokens && dir != "" { // with -dev, too
		p.ACL.TokensFile = filepath.Join(dir, "acl-tokens.json")
		b.outdated(p.ACL.TokensFile)
	}
	p.Node.ACL.Primary = b.primary
	p.Node.ACL.GuestTTL, p.Node.ACL.EndGuests = max(b.tokenTTL, node.MinGuestTTL), p.ACL.Down == daemon.DownDeny
	p.HTTP.ACLs, p.HTTP.DefaultPolicy = p.Node.ACL.Enabled, b.defaultPolicy
}

// outdated warns of tokens in the configuration that have no effect, since operators gave the running agent others.
func (b *builder) outdated(file string) {
	var kept map[string]string
	text, err := usertext.ReadFile(file)
	if err != nil || json.Unmarshal(text, &kept) != nil {
		return // the agent says so when it starts
	}
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		if written, _ := b.written["acl.tokens."+name].(string); written != "" && written != kept[name] {
			b.warn("acl.tokens.%s has no effect, because %s has a token that was set over the API and takes precedence: use "+
				"'%s acl set-agent-token' to change it", name, file, version.Program())
		}
	}
}
