# What stands before each script in the folder "changed". It runs in an empty folder, with a network and processes of
# its own. $PROGRAM is the binary of a release, and $SOURCES has that release's files, which a script must not change.
set -euo pipefail
ip link set lo up
mkdir bin
ln -s "$PROGRAM" bin/concord
PATH=$PWD/bin:$PATH

# await repeats a command until it succeeds. It gives up with the exit code of "timeout".
await() {
  local end=$((SECONDS + 60))
  until "$@"; do
    [ $SECONDS -lt $end ] || return 124
    sleep 0.2
  done
}

# exits runs a command that must end with a code. "set -e" would overlook "! COMMAND".
exits() {
  local code=0
  "${@:2}" || code=$?
  [ "$code" = "$1" ]
}

# wrong checks for the wrong result that an upgrade note corrects. right checks the result of the nearest user for whom
# the old behaviour was right. Both record their verdict for changes.Judge, and let the script go on. Only the exit code
# 1 says that a result is gone. Any other failure is an accident, and ends the script.
wrong() { verdict wrong "$@"; }
right() { verdict right "$@"; }
VERDICTS=$PWD/.verdicts
: >"$VERDICTS"
verdict() {
  local code=0
  "${@:2}" || code=$?
  case $code in
  0) echo "$1 holds" >>"$VERDICTS" ;;
  1) echo "$1 fails" >>"$VERDICTS" ;;
  *) exit $code ;;
  esac
}

# dev starts an in-memory server with further flags, and waits until it leads.
dev() {
  concord agent -dev "$@" >dev.log 2>&1 &
  await eval 'curl -s http://127.0.0.1:8500/v1/status/leader | grep :8300'
}

# xds writes what the Envoy with an ID gets of a type, such as config.cluster.v3.Cluster, into the file "resources".
xds() {
  local url=type.googleapis.com/envoy.$2
  byte() { printf "\\x$(printf %x "$1")"; }
  { # A gRPC frame with a DiscoveryRequest. The stream ends with its input, so that stays open until the response is there.
    printf '\0\0\0\0' && byte $((6 + ${#1} + ${#url}))
    printf '\x12' && byte $((2 + ${#1})) && printf '\n' && byte ${#1} && printf '%s"' "$1" && byte ${#url} && printf %s "$url"
    await grep -qsaF "$url" resources
  } | curl -sSN --http2-prior-knowledge -H 'Content-Type: application/grpc' -X POST -T . -o resources \
    http://127.0.0.1:8502/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources
}

set -x
