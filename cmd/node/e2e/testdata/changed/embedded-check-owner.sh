# A definition of web has the ID of a check of pay. A token for both services may still move the check.
root=11111111-2222-3333-4444-555555555555
export CONSUL_HTTP_TOKEN=$root
cat >acl.hcl <<END
acl { enabled = true, default_policy = "deny", tokens { initial_management = "$root", agent = "$root" } }
END
dev -config-dir=. -node=n
await concord acl token read -self
token() { concord acl token create "$@" | awk '/^SecretID/ { print $2 }'; }
get() { curl -fsS -H "X-Consul-Token: $root" "http://127.0.0.1:8500/v1/$1"; }
put() { curl -sS -o response -w '%{http_code}' -H "X-Consul-Token: $1" -X PUT "http://127.0.0.1:8500/v1/$2" -d "${3-}"; }
web=$(token -service-identity=web)
both=$(token -service-identity=web -service-identity=pay)
pay='{"Name": "pay", "Check": {"CheckID": "health", "TTL": "1h"}}'
[ "$(put "$root" agent/service/register "$pay")" = 200 ]
status=$(put "$web" agent/service/register "${pay/pay/web}")
wrong [ "$status" = 200 ]
[ "$(put "$root" agent/service/register "$pay")" = 200 ]
status=$(put "$both" agent/service/register "${pay/pay/web}")
right [ "$status" = 200 ]
await eval 'get health/checks/web | grep health'
