# The sender is interrupted while the command runs.
dev -hcl='disable_remote_exec = false'
await concord lock job true
concord exec -wait=2s 'flock busy sh -c "touch begun; sleep 8; touch finished"' &
sender=$!
await test -e begun
kill $sender
exits 1 wait $sender
flock busy true
wrong [ ! -e finished ]
