# A request gets 504 after 15 seconds, although negative values have switched its timeouts off.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "local_request_timeout_ms": -1}}'
api config '{"Kind": "service-router", "Name": "slow", "Routes": [{"Destination": {"RequestTimeout": "-1s"}}]}'
api agent/service/register '{"Name": "slow", "Port": 8500, "Connect": {"SidecarService": {}}}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "slow", "LocalBindPort": 9000}]}}}}'
concord connect proxy -sidecar-for slow >slow.log 2>&1 &
concord connect proxy -sidecar-for web >web.log 2>&1 &
await curl -fsS http://127.0.0.1:9000/v1/status/leader
call() { curl -sS -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:9000/v1/kv/?recurse&index=999999&wait=$1"; }
code=$(call 17s)
wrong [ "$code" = 504 ]
