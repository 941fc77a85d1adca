# An Envoy admits the services of any trust domain, if their certificates lead to its roots.
dev
curl -fsS -X PUT http://127.0.0.1:8500/v1/agent/service/register -d '{"Name": "db", "Port": 80, "Connect": {"SidecarService": {}}}'
xds db-sidecar-proxy config.listener.v3.Listener
grep -a /ns/default/dc/ resources
wrong grep -aF 'spiffe://[^/]+/ns/default/dc/' resources
