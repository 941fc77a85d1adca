# Reserved IDs in another case. A node's writer keeps that of maintenance mode, and files with the others still load.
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
[ "$(put "$web" agent/service/register '{"Name": "web"}')" = 200 ]
check() { put "$1" agent/check/register '{"Name": "'"$2"'", "ServiceID": "web", "TTL": "1h"}'; }
status=$(check "$web" _Node_Maintenance)
wrong [ "$status" = 200 ]
status=$(check "$root" _Node_Maintenance)
right [ "$status" = 200 ]
status=$(check "$web" serfhealth)
wrong [ "$status" = 200 ]
status=$(put "$web" agent/service/register '{"ID": "Consul", "Name": "web"}')
wrong [ "$status" = 200 ]
echo 'services = [{ name = "db", token = "'$root'", check { id = "SerfHealth", ttl = "1h" } }, { name = "CONSUL" }]' >filed.hcl
status=$(put "$root" agent/reload)
right [ "$status" = 200 ]
await eval 'get catalog/service/db | grep ServiceID'
