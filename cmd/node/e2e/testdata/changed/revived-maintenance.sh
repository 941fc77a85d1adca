# A drained service is retired while its agent is stopped, and is deployed again later.
start() {
  concord agent -bind=127.0.0.1 -data-dir=data "$@" >>agent.log &
  await curl -fsS -o checks http://127.0.0.1:8500/v1/agent/checks
}
stop() { kill $! && { wait $! || true; }; }
start -hcl='service { name = "web" }'
concord maint -enable -service=web
stop
start
stop
start -hcl='service { name = "web" }'
wrong grep _service_maintenance checks
