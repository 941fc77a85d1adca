# A sidecar of web replaces a proxy of pay, or names pay as its destination. Its own token may still allow that.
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
proxy='{"ID": "edge-sidecar-proxy", "Name": "pay-sidecar-proxy", "Kind": "connect-proxy", "Port": 9,
  "Proxy": {"DestinationServiceName": "pay"}}'
[ "$(put "$root" agent/service/register "$proxy")" = 200 ]
edge='{"ID": "edge", "Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}'
status=$(put "$web" agent/service/register "$edge")
wrong [ "$status" = 200 ]
status=$(put "$both" agent/service/register "$edge")
right [ "$status" = 200 ]
for_pay() { echo '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {'"$1"' "Proxy": {"DestinationServiceName": "pay"}}}}'; }
status=$(put "$web" agent/service/register "$(for_pay '')")
wrong [ "$status" = 200 ]
status=$(put "$web" agent/service/register "$(for_pay "\"Token\": \"$both\",")")
right [ "$status" = 200 ]
await eval 'get health/connect/pay | grep web-sidecar-proxy'
