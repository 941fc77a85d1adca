# A TTL check that starts as passing expires, and its agent restarts.
start() {
  concord agent -bind=127.0.0.1 -data-dir=data -hcl="check { id = \"c\", status = \"passing\", ttl = \"$1\" }" >>agent.log &
  await curl -fsS -o checks http://127.0.0.1:8500/v1/agent/checks
}
start 1s
await eval 'curl -fsS http://127.0.0.1:8500/v1/agent/checks >checks && grep expired checks'
kill $! && { wait $! || true; }
start 1h
wrong grep passing checks
