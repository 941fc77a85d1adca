# Transparent proxies in a network of their own. The service api has the agent's HTTP API as its default port, and the
# metrics of its own sidecar as a second one.
set -e
trap 'tail -n 20 *.log' EXIT
ip link set lo up
ip addr add 10.9.9.9/24 dev lo
ip route add default dev lo
eventually() {
  for _ in $(seq 300); do
    if "$@"; then return; fi
    sleep 0.2
  done
  echo "FAILED: $*"
  return 1
}
named() { dig +short @127.0.0.1 -p 8600 "$1.virtual.consul" | grep .; }
call() { setpriv --reuid=65534 --clear-groups curl -s -m 10 "http://$(named "$1"):$2"; }
answers() { call "$1" "$2" | grep -q "$3"; }
check() {
  eventually answers api 80/v1/status/leader 8300
  eventually answers http.api 80/v1/status/leader 8300
  eventually answers metrics.api 9102/metrics '# HELP'
  eventually answers metrics.api 8500/metrics '# HELP' # the name counts, and not the number
  if call api 9102/v1/status/leader; then
    echo "FAILED: the number of another port leads to the default one"
    return 1
  fi
}

$PROGRAM agent -dev -hcl 'services {
    name = "api"
    ports = [{ name = "http", port = 8500, default = true }, { name = "metrics", port = 9102 }]
    connect { sidecar_service { check { ttl = "1h", status = "passing" } } }
  }
  services { name = "web", port = 80, connect { sidecar_service { proxy { mode = "transparent" } } } }' >agent.log 2>&1 &
eventually curl -sfo roots http://127.0.0.1:8500/v1/connect/ca/roots
eventually named metrics.api
dig @127.0.0.1 -p 8600 none.api.virtual.consul | grep -q NXDOMAIN
$PROGRAM connect proxy -sidecar-for api -metrics-addr 127.0.0.1:9102 >api.log 2>&1 &
$PROGRAM connect redirect-traffic -proxy-id web-sidecar-proxy -proxy-uid 0

$PROGRAM connect proxy -sidecar-for web >web.log 2>&1 &
check
kill $!
wait $! || true
$PROGRAM connect envoy -sidecar-for web -- --concurrency 1 -l warning >envoy.log 2>&1 &
check
