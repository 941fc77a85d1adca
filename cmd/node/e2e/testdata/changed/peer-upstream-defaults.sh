# UpstreamConfig.Defaults have a timeout, and a sidecar calls the service of a peer.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "service-defaults", "Name": "web", "UpstreamConfig": {"Defaults": {"ConnectTimeoutMs": 7777}}}'
api agent/service/register '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "db", "DestinationPeer": "east", "LocalBindPort": 9000}]}}}}'
await eval "curl -fsS 'http://127.0.0.1:8500/v1/catalog/connect/web?merge-central-config' | tee proxy.json | grep east"
wrong exits 1 grep 7777 proxy.json
