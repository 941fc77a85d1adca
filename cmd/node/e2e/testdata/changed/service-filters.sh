# An API gateway ignores the rewrite that stands in a service of a rule. The service is the agent's own HTTP API.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}'
api config '{"Kind": "api-gateway", "Name": "api-gateway", "Listeners": [{"Name": "l", "Port": 8080, "Protocol": "http"}]}'
api config '{"Kind": "http-route", "Name": "r", "Parents": [{"Name": "api-gateway"}],
  "Rules": [{"Services": [{"Name": "web", "Filters": {"URLRewrite": {"Path": "/v1/status/"}}}]}]}'
api agent/service/register '{"Name": "web", "Port": 8500, "Connect": {"SidecarService": {}}}'
concord connect proxy -sidecar-for web >web.log 2>&1 &
concord connect proxy -gateway api -listen 127.0.0.1:8443 >gateway.log 2>&1 &
await eval 'curl -s http://127.0.0.1:8080/leader http://127.0.0.1:8080/v1/status/leader | grep :8300'
curl -s -o answer http://127.0.0.1:8080/v1/status/leader
wrong grep :8300 answer
