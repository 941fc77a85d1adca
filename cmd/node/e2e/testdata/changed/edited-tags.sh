# A client agent restarts without leaving. The tags of db are edited meanwhile, and those of cache are only overridden.
dev
v1=http://127.0.0.1:8500/v1
client() {
  cat >services.hcl <<END
leave_on_terminate = false
services { name = "db", tags = ["$1"], enable_tag_override = true }
services { name = "cache", tags = ["replica"], enable_tag_override = true }
END
  concord agent -node=db1 -bind=127.0.0.2 -client=127.0.0.2 -data-dir=data -retry-join=127.0.0.1 -config-file=services.hcl >>db.log &
  pid=$!
}
client first
await eval 'curl -fsS $v1/health/service/cache | grep serfHealth && curl -fsS $v1/catalog/service/db | grep first'
curl -fsS -X PUT $v1/catalog/register -d '{"Node": "db1", "SkipNodeUpdate": true,
  "Service": {"Service": "cache", "Tags": ["primary"], "EnableTagOverride": true}}'
await eval 'curl -fsS http://127.0.0.2:8500/v1/agent/services | grep primary'
kill -TERM $pid
wait $pid || true
client second
await eval 'curl -fsS http://127.0.0.2:8500/v1/agent/services >services && grep primary services'
wrong grep first services
curl -fsS $v1/catalog/service/cache >cache
right grep primary cache
