# A terminating gateway has the wildcard, and a service has a capital in its name.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "terminating-gateway", "Name": "exit", "Services": [{"Name": "*"}]}'
api config '{"Kind": "terminating-gateway", "Name": "pinned", "Services": [{"Name": "*"}, {"Name": "billing"}]}'
api catalog/register '{"Node": "far", "Address": "127.0.0.2", "Service": {"Service": "Billing", "Port": 80}}'
curl -fsS http://127.0.0.1:8500/v1/catalog/gateway-services/exit >services.json
grep -i billing services.json
# The remedy keeps the name in lower case.
[ "$(curl -fsS http://127.0.0.1:8500/v1/catalog/gateway-services/pinned | grep -io billing)" = billing ]
wrong grep billing services.json
