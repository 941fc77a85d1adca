# A client reads a cached response again and again through a client agent, and gives no bound on its age.
dev
concord agent -node=c -data-dir=c -bind=127.0.0.2 -client=127.0.0.2 -retry-join=127.0.0.1 -retry-interval=1s >c.log 2>&1 &
cached() { curl -fsS -o /dev/null -D - "$@" 'http://127.0.0.2:8500/v1/catalog/services?cached' | tr -d '\r'; }
await eval 'cached | grep "X-Cache: HIT"'
await eval 'cached | grep -E "^Age: [0-4]$"'

# It compares the age with 2 s. A few responses may exceed that on a busy machine.
old=0
for _ in {1..60}; do
  age=$(cached | awk 'tolower($1) == "x-consul-lastcontact:" { print $2 }')
  old=$((old + (age > 2000)))
  sleep 0.25
done
right [ $old -lt 15 ]
await eval 'cached -H "Cache-Control: max-age=1" | grep "^Age: 0$"'
