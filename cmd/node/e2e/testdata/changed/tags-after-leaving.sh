# A primary reboots. While it is away, a failover script cannot take its tag, because it has left the catalog.
dev
v1=http://127.0.0.1:8500/v1
client() {
  concord agent -node=db1 -bind=127.0.0.2 -client=127.0.0.2 -data-dir=data -retry-join=127.0.0.1 -config-file=db.hcl >>db.log &
  pid=$!
}
echo 'service { name = "db", tags = ["replica"], enable_tag_override = true }' >db.hcl
client
await eval 'curl -fsS $v1/health/service/db | grep serfHealth'
curl -fsS -X PUT $v1/catalog/register -d '{"Node": "db1", "SkipNodeUpdate": true,
  "Service": {"Service": "db", "Tags": ["primary"], "EnableTagOverride": true}}'
await eval 'curl -fsS http://127.0.0.2:8500/v1/agent/services | grep primary'
kill -TERM $pid
wait $pid || true
await eval '[ "$(curl -fsS $v1/catalog/service/db)" = "[]" ]'
client
await eval 'curl -fsS $v1/catalog/service/db >listed && grep -E "primary|replica" listed'
wrong grep primary listed
