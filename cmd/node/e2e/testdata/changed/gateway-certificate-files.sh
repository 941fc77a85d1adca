# The Envoy of an API gateway gets only the first file-system-certificate of a listener, as paths that it does not watch.
dev
api() { curl -fsS -X PUT "http://127.0.0.1:8500/v1/$1" -d "$2"; }
for name in shop blog; do
  await api config '{"Kind": "file-system-certificate", "Name": "'$name'", "Certificate": "/'$name'.pem", "PrivateKey": "/key"}'
done
api config '{"Kind": "api-gateway", "Name": "in", "Listeners": [{"Name": "l", "Port": 8080, "Protocol": "tcp", "TLS":
  {"Certificates": [{"Kind": "file-system-certificate", "Name": "shop"}, {"Kind": "file-system-certificate", "Name": "blog"}]}}]}'
api config '{"Kind": "tcp-route", "Name": "r", "Parents": [{"Name": "in"}], "Services": [{"Name": "db"}]}'
await eval 'curl -fsS http://127.0.0.1:8500/v1/config/tcp-route/r | grep Bound'
api agent/service/register '{"Kind": "api-gateway", "Name": "in", "Port": 8443}'
xds in config.listener.v3.Listener
grep -a ingress_upstream_shop resources
wrong exits 1 grep -a blog resources
