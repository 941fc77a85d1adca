# A token gets around a rule for db by the name DB. A team writes the entry of its service, which is stored as Web.
root=11111111-2222-3333-4444-555555555555
export CONSUL_HTTP_TOKEN=$root
dev -hcl "acl { enabled = true, default_policy = \"deny\", tokens { initial_management = \"$root\" } }"
await concord acl token read -self
put() { curl -sS -o response -w '%{http_code}' -H "X-Consul-Token: $1" -X PUT "http://127.0.0.1:8500/v1/$2" -d "$3"; }
token() {
  concord acl policy create -name="$1" -rules="$2" >/dev/null
  concord acl token create -policy-name="$1" | awk '/^SecretID/ { print $2 }'
}
allow() { put "$1" config '{"Kind": "service-intentions", "Name": "'$2'", "Sources": [{"Name": "api", "Action": "allow"}]}'; }
others=$(token others 'service_prefix "" { policy = "read", intentions = "write" } service "db" { policy = "read" }')
[ "$(allow "$root" db)" = 200 ]
status=$(allow "$others" DB)
wrong [ "$status" = 200 ]

team=$(token team 'service "web" { policy = "write", intentions = "write" }')
[ "$(allow "$root" Web)" = 200 ]
status=$(allow "$team" web)
right [ "$status" = 200 ]

[ "$(allow "$root" Web)" = 200 ]
concord acl policy update -name=team -rules='service "web" { policy = "write", intentions = "write" }
  service "Web" { policy = "write", intentions = "write" }'
[ "$(allow "$team" web)" = 200 ]
