# The Envoy of a terminating gateway has a cluster with the default panic threshold, so it dials unhealthy instances.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
await api config '{"Kind": "terminating-gateway", "Name": "exit", "Services": [{"Name": "db"}]}'
api agent/service/register '{"Kind": "terminating-gateway", "Name": "exit", "Port": 8443}'
xds exit config.cluster.v3.Cluster
grep -a db.default.dc1.internal resources
od -An -v -tx1 resources | tr -d '\n' >bytes
wrong exits 1 grep 'da 01 02 0a 00' bytes # common_lb_config { healthy_panic_threshold {} }
