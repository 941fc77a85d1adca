# A token that may not read db registers an alias of it. An alias in a file relies on the agent's token.
export CONSUL_HTTP_TOKEN=11111111-2222-3333-4444-555555555555
cat >acl.hcl <<END
acl { enabled = true, default_policy = "deny", tokens { initial_management = "$CONSUL_HTTP_TOKEN", agent = "$CONSUL_HTTP_TOKEN" } }
END
dev -config-dir=.
await concord acl token read -self
api() { curl -fsS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" "http://127.0.0.1:8500/v1/$1" "${@:2}"; }
concord acl policy create -name=web -rules='service_prefix "web" { policy = "write" }'
web=$(concord acl token create -policy-name=web | awk '/^SecretID/ { print $2 }')
api catalog/register -X PUT -d '{"Node": "far", "Address": "127.0.0.9", "Service": {"Service": "db"},
  "Check": {"Name": "db", "ServiceID": "db", "Status": "warning", "Output": "private"}}'
echo 'check { name = "filed", alias_node = "far", alias_service = "db" }' >filed.hcl
concord reload
await eval 'api agent/checks | grep private'
root=$CONSUL_HTTP_TOKEN
CONSUL_HTTP_TOKEN=$web
api agent/service/register -X PUT -d '{"Name": "web", "Check": {"AliasNode": "far", "AliasService": "db"}}'
await eval 'api agent/checks >checks && grep -E "private|could not be found" checks'
wrong grep private checks

# The status of db was right for web. To keep it, the token needs to read db.
right grep '"Status": *"warning"' checks
concord acl policy update -token="$root" -name=web -rules='service_prefix "web" { policy = "write" }
  service "db" { policy = "read" } node "far" { policy = "read" }'
await eval 'api agent/checks | tr -d " \n" | grep "service:web.*\"Status\":\"warning\""'
