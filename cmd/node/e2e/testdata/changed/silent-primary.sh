# A secondary replicates tokens, with down_policy deny. It restarts without its replication token, and the primary fails.
export CONSUL_HTTP_TOKEN=11111111-1111-4111-8111-111111111111
server() {
  concord agent -server -bootstrap -node="s$1" -datacenter="dc$1" -bind="127.0.0.$1" -client="127.0.0.$1" -data-dir="s$1" \
    -retry-join-wan=127.0.0.1 -hcl="primary_datacenter = \"dc1\" retry_interval_wan = \"1s\"
      acl { enabled = true default_policy = \"deny\" down_policy = \"deny\" token_ttl = \"10s\" enable_token_replication = $2
        tokens { initial_management = \"$CONSUL_HTTP_TOKEN\" replication = \"$3\" } }" >>"s$1.log" 2>&1 &
}
crash() { kill -KILL "$1" && exits 137 wait "$1"; }
id() { echo "$1-2222-4222-8222-222222222222"; }
create() { concord acl token create -accessor="$(id aaaaaaa$1)" -secret="$(id bbbbbbb$1)" -policy-name=global-management; }
write() { curl -s -o /dev/null -w '%{http_code}' -X PUT -H "X-Consul-Token: $(id bbbbbbb$1)" http://127.0.0.2:8500/v1/kv/k; }
gets() { [ "$(write "$1")" = "$2" ]; }

server 1 true ''
primary=$!
await create 1
server 2 true "$CONSUL_HTTP_TOKEN"
await gets 1 200
crash $!
server 2 true ''
create 2
await gets 2 200
crash $primary

# The operator has asked that a cached token ends. One command deleted the replica with it.
right await gets 2 403
status=$(write 1)
[ "$status" = 200 ] || [ "$status" = 403 ]
wrong [ "$status" = 403 ]

# Without token replication, the former replica still ends too.
crash $!
server 2 false ''
right await gets 1 403
