# A property-override is for the upstream api, and the sidecar also calls billing-api.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "service-defaults", "Name": "web", "EnvoyExtensions": [{"Name": "builtin/property-override",
  "Arguments": {"Patches": [{"Op": "add", "Path": "/alt_stat_name", "Value": "patched", "ResourceFilter": {
  "ResourceType": "cluster", "TrafficDirection": "outbound", "Services": [{"Name": "api"}]}}]}}]}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {"Upstreams": [
  {"DestinationName": "api", "LocalBindPort": 9000}, {"DestinationName": "billing-api", "LocalBindPort": 9001}]}}}}'
xds web-sidecar-proxy config.cluster.v3.Cluster
grep -a patched resources
wrong [ "$(grep -ao patched resources | wc -l)" = 2 ]
