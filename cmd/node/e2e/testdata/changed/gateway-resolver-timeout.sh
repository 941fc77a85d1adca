# A terminating gateway ignores the RequestTimeout of a service's resolver, which a route has raised for the caller.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}'
api config '{"Kind": "service-resolver", "Name": "slow", "RequestTimeout": "1s"}'
api config '{"Kind": "service-router", "Name": "slow", "Routes": [{"Destination": {"RequestTimeout": "60s"}}]}'
api config '{"Kind": "terminating-gateway", "Name": "exit", "Services": [{"Name": "slow"}]}'
api agent/service/register '{"Name": "slow", "Address": "127.0.0.1", "Port": 8500}'
api agent/service/register '{"Kind": "terminating-gateway", "Name": "exit", "Address": "127.0.0.1", "Port": 8443}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "slow", "LocalBindPort": 9000}]}}}}'
concord connect proxy -proxy-id exit >exit.log 2>&1 &
concord connect proxy -sidecar-for web >web.log 2>&1 &
await curl -fsS http://127.0.0.1:9000/v1/status/leader
code=$(curl -sS -o /dev/null -w '%{http_code}' 'http://127.0.0.1:9000/v1/kv/?recurse&index=999999&wait=3s')
wrong [ "$code" != 504 ]
