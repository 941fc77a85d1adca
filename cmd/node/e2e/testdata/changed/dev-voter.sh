# A server with -dev joins a cluster that stores its data, and another joins a cluster in memory.
fast='autopilot { server_stabilization_time = "1s" }'
server() { concord agent -node="n$1" -bind="127.0.0.$1" -client="127.0.0.$1" -hcl="$fast" "${@:2}" >"n$1.log" 2>&1 & }
lists() { concord operator raft list-peers -http-addr="127.0.0.$1:8500" >"peers$1" && grep -E "$2" "peers$1"; }

server 11 -server -bootstrap -data-dir=data11
await lists 11 '^n11 .* true'
server 12 -dev -retry-join=127.0.0.11 -node-id=00000000-0000-4000-8000-000000000001
await lists 11 '^n12 '
# Autopilot promotes the smallest ID first, so the vote of this server shows that it has decided.
server 13 -server -data-dir=data13 -retry-join=127.0.0.11
await lists 11 '^n13 .* true'
wrong grep -E '^n12 .* true' peers11

server 21 -dev
await lists 21 '^n21 .* true'
server 22 -dev -retry-join=127.0.0.21
await lists 21 '^n22 .* true'
right grep -E '^n22 .* true' peers21
