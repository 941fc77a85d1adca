# A request without a token deletes a check. A deployment moves a check from db to web with a token for web alone.
root=11111111-2222-3333-4444-555555555555
export CONSUL_HTTP_TOKEN=$root
start() {
  dev -hcl "acl { enabled = true, default_policy = \"deny\", tokens { initial_management = \"$root\" } }" "$@"
  await concord acl token read -self
}
put() { curl -sS -o response -w '%{http_code}' -H "X-Consul-Token: $1" -X PUT "http://127.0.0.1:8500/v1/$2" -d "$3"; }
delete='[{"Check": {"Verb": "delete", "Check": {"Node": "n", "CheckID": "alive", "ServiceID": "absent"}}}]'

# The changelog's protection until all servers are upgraded.
start -hcl 'http_config { block_endpoints = ["/v1/txn"] }'
[ "$(put anonymous txn "$delete")" = 403 ]
kill $!
wait $! || true

start
token() { concord acl token create -service-identity="$1" | awk '/^SecretID/ { print $2 }'; }
web=$(token web) db=$(token db)
register() {
  put "$1" catalog/register '{"Node": "n", "Address": "192.0.2.1", "SkipNodeUpdate": true, "Service": {"Service": "'$2'"},
    "Check": {"CheckID": "alive", "ServiceID": "'$2'"}}'
}
[ "$(register "$root" db)" = 200 ]
status=$(put anonymous txn "$delete")
wrong [ "$status" = 200 ]

[ "$(register "$db" db)" = 200 ]
status=$(register "$web" web)
right [ "$status" = 200 ]

[ "$(register "$root" db)" = 200 ]
[ "$(put "$db" catalog/deregister '{"Node": "n", "CheckID": "alive"}')" = 200 ]
[ "$(register "$web" web)" = 200 ]
