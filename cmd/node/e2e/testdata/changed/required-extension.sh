# proxy-defaults require a script for the requests to upstreams. One sidecar calls a TCP service.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "proxy-defaults", "Name": "global", "EnvoyExtensions": [{"Name": "builtin/lua",
  "Required": true, "Arguments": {"Listener": "outbound", "Script": "function envoy_on_request(r) end"}}]}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "db", "LocalBindPort": 9000}]}}}}'
xds web-sidecar-proxy config.cluster.v3.Cluster
grep -a local_app resources
wrong grep 'no listener matches it' dev.log
