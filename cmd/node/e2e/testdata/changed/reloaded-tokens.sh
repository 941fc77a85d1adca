# An operator sets the default token over the API, and later replaces it in the file.
export CONSUL_HTTP_TOKEN=11111111-2222-3333-4444-555555555555
cat >acl.hcl <<END
acl { enabled = true, default_policy = "deny", tokens { initial_management = "$CONSUL_HTTP_TOKEN", agent = "$CONSUL_HTTP_TOKEN" } }
END
dev -config-dir=.
await concord acl token read -self
concord kv put secret x
concord acl set-agent-token default "$CONSUL_HTTP_TOKEN"
concord reload
curl -fsS http://127.0.0.1:8500/v1/kv/secret
echo 'acl { tokens { default = "anonymous" } }' >default.hcl
concord reload
status=$(curl -sS -o /dev/null -w '%{http_code}' http://127.0.0.1:8500/v1/kv/secret)
wrong [ "$status" = 200 ]

# Another moves the token from the file to the API, in the only order without a gap. Now the reload has to come first.
concord acl set-agent-token default "$CONSUL_HTTP_TOKEN"
rm default.hcl
concord reload
status=$(curl -sS -o /dev/null -w '%{http_code}' http://127.0.0.1:8500/v1/kv/secret)
right [ "$status" = 200 ]
concord acl set-agent-token default "$CONSUL_HTTP_TOKEN"
curl -fsS http://127.0.0.1:8500/v1/kv/secret
