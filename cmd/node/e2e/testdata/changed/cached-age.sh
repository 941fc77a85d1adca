# A client reads a cached response again and again through a client agent, and gives no bound on its age.
dev
concord agent -node=c -data-dir=c -bind=127.0.0.2 -client=127.0.0.2 -retry-join=127.0.0.1 -retry-interval=1s >c.log 2>&1 &
cached() { curl -fsS -o /dev/null -D - "$@" 'http://127.0.0.2:8500/v1/catalog/services?cached' | tr -d '\r'; }
await eval 'cached | grep "X-Cache: HIT"'
await eval 'cached | grep -E "^Age: [0-4]$"'
await eval 'cached -H "Cache-Control: max-age=1" | grep "^Age: 0$"'
