# Without -address, an ingress gateway answers probes at its registered address, although its settings rule that out.
dev
await curl -fsS -X PUT http://127.0.0.1:8500/v1/agent/service/register -d '{"Kind": "ingress-gateway", "Name": "in",
  "Address": "127.0.0.3", "Port": 8443, "Proxy": {"Config": {"envoy_gateway_no_default_bind": true,
  "envoy_gateway_bind_addresses": {"a": {"Address": "0.0.0.0", "Port": 8443}}}}}'
await eval 'concord connect envoy -gateway ingress -bootstrap >bootstrap.json'
grep envoy_ready_listener bootstrap.json
wrong grep -F 127.0.0.3 bootstrap.json
