# The built-in proxy refuses a request at MaxConnections, although it may be pending.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}'
api config '{"Kind": "service-defaults", "Name": "web",
  "UpstreamConfig": {"Defaults": {"Limits": {"MaxConnections": 1, "MaxPendingRequests": 9}}}}'
api agent/service/register '{"Name": "slow", "Port": 8500, "Connect": {"SidecarService": {}}}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "slow", "LocalBindPort": 9000}]}}}}'
concord connect proxy -sidecar-for slow >slow.log 2>&1 &
concord connect proxy -sidecar-for web >web.log 2>&1 &
await curl -fsS http://127.0.0.1:9000/v1/status/leader
call() { curl -sS -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:9000/v1/kv/?recurse&index=999999&wait=$1"; }
call 3s >first &
call 3s >second
wait $!
wrong grep 503 first second
