# The built-in proxy ignores a rewrite with a percent sign that begins no escape. The service is the agent's own HTTP API.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}'
api config '{"Kind": "service-router", "Name": "store", "Routes": [
  {"Match": {"HTTP": {"PathPrefix": "/v1/kv/"}}, "Destination": {"PrefixRewrite": "/v1/kv/100%/"}}]}'
api kv/key hidden
api kv/100%25/key rewritten
api agent/service/register '{"Name": "store", "Port": 8500, "Connect": {"SidecarService": {}}}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "store", "LocalBindPort": 9000}]}}}}'
concord connect proxy -sidecar-for store >store.log 2>&1 &
concord connect proxy -sidecar-for web >web.log 2>&1 &
await curl -fsS -o answer 'http://127.0.0.1:9000/v1/kv/key?raw'
grep -x 'hidden\|rewritten' answer
wrong grep -x hidden answer
