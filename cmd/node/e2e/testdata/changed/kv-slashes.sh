# A client that follows redirects reaches the same keys and locks through URLs with extra slashes and dots.
dev
v1=http://127.0.0.1:8500/v1
ask() { curl -fsSL --path-as-is "$@"; }
session() { ask -X PUT $v1/session/create | cut -s -d '"' -f 4; }

ask -X PUT -d 42 $v1/kv/app//version
[ "$(concord kv get app/version)" = 42 ]
[ "$(ask "$v1/kv/app/./version?raw")" = 42 ]

await eval 'ask $v1/health/state/passing | grep serfHealth'
[ "$(ask -X PUT "$v1/kv//jobs/nightly?acquire=$(session)")" = true ]
[ "$(ask -X PUT "$v1/kv/jobs/nightly?acquire=$(session)")" = false ]

ask -X PUT -d old $v1/kv/%2Fshop/db
ask -X PUT -d new $v1/kv//shop/port
[ "$(ask "$v1/kv/%2Fshop/port?raw")" = new ]

ask -X DELETE "$v1/kv/none//?recurse"
ask -X DELETE "$v1/kv//app/?recurse"
exits 1 concord kv get app/version
