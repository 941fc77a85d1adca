# A worker's key ends with its session. An operator then reverts a setting below the same prefix.
dev
api=http://127.0.0.1:8500/v1
await eval 'curl -fsS -X PUT -d "{\"Behavior\": \"delete\"}" $api/session/create >session'
session=$(grep -oE '[0-9a-f-]{36}' session)
concord kv put -acquire -session="$session" app/worker 192.0.2.1
concord kv put app/timeout 30
before=$(concord kv get -detailed app/timeout | awk '/^ModifyIndex/ { print $2 }')
concord kv put app/timeout oops
curl -fsS -X PUT "$api/session/destroy/$session"
concord kv revert -to="$before" app/
concord kv get -recurse app/ >keys
wrong grep app/worker keys
right grep app/timeout:30 keys
concord kv revert -to="$before" -exact app/worker
concord kv get -recurse app/ >keys
right grep app/worker:192.0.2.1 keys
