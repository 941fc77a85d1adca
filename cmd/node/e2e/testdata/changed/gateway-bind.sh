# The Envoy of an ingress gateway listens at its registered address, although its settings rule that out.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 8080, "Services": [{"Name": "db"}]}]}'
api agent/service/register '{"Kind": "ingress-gateway", "Name": "in", "Address": "127.0.0.3", "Port": 8443, "Proxy": {"Config":
  {"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_addresses": {"a": {"Address": "127.0.0.2", "Port": 8443}}}}}'
xds in config.listener.v3.Listener
grep -a 'db:127.0.0.[23]:8080' resources
wrong grep -a db:127.0.0.3:8080 resources
