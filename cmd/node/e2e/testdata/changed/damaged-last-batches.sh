# Both servers of a cluster find an acknowledged write damaged, in the last batches of their logs.
start() {
  pids=()
  for n in 1 2; do
    concord agent -server -bootstrap-expect=2 -node=s$n -data-dir=data$n -bind=127.0.0.$n -client=127.0.0.$n \
      -retry-join=127.0.0.1 -retry-interval=1s -hcl='disable_coordinates = true, performance { raft_multiplier = 2 }' >>$n.log 2>&1 &
    pids+=($!)
  done
}
# Prints the offset of the last entry with a text.
last() { grep -obUa "$2" "$1" | tail -n 1 | cut -d: -f1; }
status() { curl -s -o /dev/null -w '%{http_code}' "http://127.0.0.1:8500/v1/kv/$1?consistent"; }

start
await concord kv put first x
for n in 1 2; do await grep -q 'verified the data directory' $n.log; done # By then the servers have registered.
concord kv put acknowledged x
kill -9 "${pids[@]}"
wait
for log in data?/server/raft/*.log; do
  printf X | dd of="$log" bs=1 seek="$(last "$log" acknowledged)" conv=notrunc
done

start
await eval 'grep -q "A recovery gives up the writes" 1.log || [ "$(status first)" = 200 ]'
read=$(status acknowledged)
wrong [ "$read" = 404 ]
