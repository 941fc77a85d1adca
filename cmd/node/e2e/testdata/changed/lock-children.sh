# A child in its own session must end with the command, and a daemon must stay. Both last while the gate is locked.
dev
await concord lock job true
exec 8>gate
flock 8
echo 'exec 9>$1; flock 9; touch $1.begun; flock -s gate true' >work
unshare --mount-proc concord lock job 'setsid -f sh work daemon; setsid sh work child & wait' 8>&- &
holder=$!
await test -e daemon.begun -a -e child.begun
kill $holder
wait $holder
exits 1 flock -n daemon true
left=0
flock -n child true || left=1
exec 8>&-
wrong [ $left = 1 ]
