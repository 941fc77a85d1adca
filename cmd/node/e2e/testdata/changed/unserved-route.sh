# An http-route whose host does not fit its listener says that it is bound.
dev
write() { curl -fsS -X PUT http://127.0.0.1:8500/v1/config -d "$1"; }
await write '{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}'
write '{"Kind": "api-gateway", "Name": "front", "Listeners": [{"Name": "l", "Port": 8080, "Protocol": "http", "Hostname": "shop.example"}]}'
write '{"Kind": "http-route", "Name": "r", "Parents": [{"Name": "front"}], "Hostnames": ["other.example"],
  "Rules": [{"Services": [{"Name": "web"}]}]}'
await eval 'concord config read -kind http-route -name r >route.json && grep Accepted route.json'
wrong grep 'successfully bound route' route.json
