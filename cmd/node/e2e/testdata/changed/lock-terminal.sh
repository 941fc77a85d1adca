# In a terminal, the command's process group must be the one in the foreground.
dev
await concord lock job true
script -qec "concord lock job 'cat /proc/self/stat >stat'" /dev/null </dev/null
read -r _ _ _ _ group _ _ foreground _ <stat
[ "$group" != "$foreground" ] # With the /proc of the host, only a process group can hold the command together.
script -qec "unshare --mount-proc concord lock job 'cat /proc/self/stat >stat'" /dev/null </dev/null
read -r _ _ _ _ group _ _ foreground _ <stat
wrong [ "$group" != "$foreground" ]

# A script runs two steps, of which the first ends its helper.
jobs=0 # A lock whose holder was killed stays for a while, so each run takes another.
steps() {
  rm -f first second
  echo "trap '' TERM; touch first; $1" >step
  script -qec "unshare --mount-proc sh -c 'concord lock job$((++jobs)) sh step; touch second'" /dev/null </dev/null || true
  test -e first
}
steps 'kill 0'
right test -e second
steps 'sleep 60 & kill -KILL $!'
test -e second

# A command cleans up on some signals, and its operator presses Ctrl-C.
interrupt() {
  rm -f begun cleaned
  echo "trap 'touch cleaned; exit 1' $1; touch begun; while :; do sleep 0.2; done" >step
  jobs=$((jobs + 1))
  { await test -e begun && printf '\003'; } |
    script -qec "exec unshare --mount-proc concord lock -shell=false job$jobs sh step" /dev/null || true
  test -e begun
}
interrupt TERM
right test -e cleaned
interrupt 'INT TERM'
test -e cleaned
