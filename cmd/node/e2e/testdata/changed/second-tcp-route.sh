# A second tcp-route for a listener is bound, too, and takes its connections.
dev
write() { curl -fsS -X PUT http://127.0.0.1:8500/v1/config -d "$1"; }
route() {
  write '{"Kind": "tcp-route", "Name": "'$1'", "Parents": [{"Name": "front"}], "Services": [{"Name": "'$1'"}]}'
  await eval "concord config read -kind tcp-route -name $1 >route.json && grep Accepted route.json"
}
await write '{"Kind": "api-gateway", "Name": "front", "Listeners": [{"Name": "l", "Port": 5432, "Protocol": "tcp"}]}'
route db
route scratch
wrong grep 'successfully bound route' route.json
