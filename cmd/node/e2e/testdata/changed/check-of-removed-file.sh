# A service moves from a file to the API.
mkdir conf
echo 'service { name = "web", check { id = "from-file", ttl = "1h" } }' >conf/web.hcl
dev -config-dir=conf
curl -fsS -X PUT http://127.0.0.1:8500/v1/agent/service/register -d '{"Name": "web"}'
rm conf/web.hcl
concord reload
curl -fsS -o checks http://127.0.0.1:8500/v1/agent/checks
wrong grep from-file checks
