# Local defaults say HTTP, and a sidecar calls the TCP service of a peer.
dev
concord agent -dev -node=east -datacenter=east -bind=127.0.0.2 -client=127.0.0.2 >east.log 2>&1 &
west() { curl -fsS "http://127.0.0.1:8500/v1/$1" "${@:2}"; }
east() { curl -fsS "http://127.0.0.2:8500/v1/$1" "${@:2}"; }
await eval 'concord peering generate-token -http-addr=127.0.0.2:8500 -name=west >token'
await concord peering establish -name=east -peering-token="$(cat token)"
east agent/service/register -X PUT -d '{"Name": "db", "Port": 5432, "Connect": {"SidecarService": {}}}'
east config -X PUT -d '{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]}'
west config -X PUT -d '{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}'
await eval "west 'health/connect/db?peer=east' | grep db-sidecar-proxy"
west agent/service/register -X PUT -d '{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {
  "Upstreams": [{"DestinationName": "db", "DestinationPeer": "east", "LocalBindPort": 9000}]}}}}'
await west agent/connect/state/web-sidecar-proxy -o state.json
wrong grep -E '"Protocol": ?"http"' state.json
