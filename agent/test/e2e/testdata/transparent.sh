# A transparent proxy in a network of its own. A service of another user than the proxies connects to virtual addresses.
set -e
ip link set lo up
ip addr add 10.9.9.9/24 dev lo
ip route add default dev lo
eventually() {
  for _ in $(seq 200); do
    if "$@"; then return; fi
    sleep 0.1
  done
  echo "FAILED: $*"
  return 1
}
as_service() { setpriv --reuid=65534 --clear-groups curl -sf -m 3 "$@"; }
named() { dig +short @127.0.0.1 -p 8600 api.virtual.consul | grep .; }

$PROGRAM agent -dev -client 0.0.0.0 -hcl 'services { name = "api", port = 8500, connect { sidecar_service {} } }
  services { name = "web", port = 80, connect { sidecar_service { proxy { mode = "transparent" } } } }' >agent.log 2>&1 &
eventually curl -sfo roots http://127.0.0.1:8500/v1/connect/ca/roots
$PROGRAM intention create web api
$PROGRAM connect proxy -sidecar-for api >api.log 2>&1 &
$PROGRAM connect proxy -sidecar-for web >web.log 2>&1 &
$PROGRAM connect redirect-traffic -proxy-id web-sidecar-proxy -proxy-uid 0
eventually named
echo "over the mesh: $(eventually as_service "http://$(named)/v1/status/leader")"
echo "outside the mesh: $(eventually as_service http://10.9.9.9:8500/v1/status/leader)"
$PROGRAM connect redirect-traffic -proxy-id api -proxy-uid 0 2>&1 || true
