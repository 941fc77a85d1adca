# In a terminal, the command's process group must be the one in the foreground.
dev
await concord lock job true
script -qec "concord lock job 'cat /proc/self/stat >stat'" /dev/null </dev/null
read -r _ _ _ _ group _ _ foreground _ <stat
[ "$group" != "$foreground" ] # With the /proc of the host, only a process group can hold the command together.
script -qec "unshare --mount-proc concord lock job 'cat /proc/self/stat >stat'" /dev/null </dev/null
read -r _ _ _ _ group _ _ foreground _ <stat
wrong [ "$group" != "$foreground" ]
