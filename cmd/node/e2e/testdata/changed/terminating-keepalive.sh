# The Envoy of a terminating gateway gets the same clusters with and without TCP keepalive.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
api agent/service/register '{"Name": "outside", "Address": "127.0.0.2", "Port": 80}'
for on in true false; do
  await api config '{"Kind": "terminating-gateway", "Name": "'$on'", "Services": [{"Name": "outside"}]}'
  api agent/service/register '{"Kind": "terminating-gateway", "Name": "'$on'", "Port": 8443,
    "Proxy": {"Config": {"envoy_gateway_remote_tcp_enable_keepalive": '$on'}}}'
  rm -f resources
  xds $on config.cluster.v3.Cluster
  grep -a outside.default resources
  wc -c <resources >$on
done
wrong cmp true false
