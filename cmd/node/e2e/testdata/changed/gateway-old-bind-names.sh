# The Envoy of a mesh gateway ignores the older names of the settings for its addresses.
dev
await curl -fsS -X PUT http://127.0.0.1:8500/v1/agent/service/register -d '{"Kind": "mesh-gateway", "Name": "border",
  "Address": "127.0.0.3", "Port": 8443, "Proxy": {"Config": {"envoy_mesh_gateway_no_default_bind": true,
  "envoy_mesh_gateway_bind_addresses": {"a": {"Address": "127.0.0.2", "Port": 8443}}}}}'
xds border config.listener.v3.Listener
grep -a ':127.0.0.[23]:8443' resources
wrong grep -a default:127.0.0.3:8443 resources
