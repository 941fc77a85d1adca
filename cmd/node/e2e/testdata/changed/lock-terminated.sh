# The agent stalls until lock has terminated its command.
dev -pid-file=pid
await concord lock job true
concord lock job 'trap "touch terminated; exit 1" TERM; touch begun; sleep 100 & wait' &
holder=$!
await test -e begun
kill -STOP "$(cat pid)"
await test -e terminated
kill -CONT "$(cat pid)"
code=0
wait $holder || code=$?
wrong [ $code = 0 ]
