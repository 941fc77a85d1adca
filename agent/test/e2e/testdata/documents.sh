# What stands before the commands of a document when a test runs them, one after the other, in a network of their own. The
# commands are those of the document, but each waits for its success, and for what the document says that it prints. A
# busy machine is slow, so no command waits for a fixed time.
set -eo pipefail
ip link set lo up

# prints tells whether a file has the lines in $PRINTS, where "..." stands for anything.
prints() {
  local line pattern
  [ -n "$PRINTS" ] || return 0
  while IFS= read -r line; do
    pattern=$(sed -E 's/[][\.*^$+?(){}|]/\\&/g; s/(\\\.){3}/.*/g; s/[[:space:]]+/ +/g' <<<"$line")
    tr -s ' \t' ' ' <"$1" | grep -qE -- "$pattern" || return 1
  done <<<"$PRINTS"
}

# What fails on purpose is done when it prints what the document shows.
eventually() {
  local input=$(mktemp) out=$(mktemp) code
  command cat >"$input"
  for _ in $(seq 200); do
    code=0
    "$@" <"$input" >"$out" 2>&1 || code=$?
    if { [ "$code" = 0 ] || [ -n "$PRINTS" ]; } && prints "$out"; then command cat "$out"; return; fi
    command sleep 0.2
  done
  command cat "$out"
  echo "FAILED: $* does not succeed, or does not print: $PRINTS"
  return 1
}
sleep() { command sleep 0.5; }
curl() { eventually command curl --fail "$@"; }
cat() { if [ -n "$PRINTS" ]; then eventually command cat "$@"; else command cat "$@"; fi; }

# A name that is looked up for its short answer is there in the end; the other one is to vanish.
found() { command dig "$@" | grep .; }
gone() { command dig "$@" | grep NXDOMAIN; }
dig() { case " $* $PRINTS" in *" +short "* | *ANSWER*) eventually found "$@" ;; *) eventually gone "$@" ;; esac; }

# The program is built already. Agents run in its place, and all other commands wait for their success.
install_to() {
  cat >"$1" <<END
#!/bin/bash
$(declare -f prints eventually)
case "\$1 \$2" in agent\ * | "gossip agent") exec -a concord $PROGRAM "\$@" ;; esac
eventually $PROGRAM "\$@"
END
  chmod +x "$1"
}
mkdir bin
install_to bin/concord
PATH=$PWD/bin:$PATH

go() {
  case "$*" in
    "build ./cmd/concord") install_to concord ;;
    "run ./cmd/node agent -dev")
      $PROGRAM agent -dev >dev.log &
      curl -s http://127.0.0.1:8500/v1/status/leader ;;
    *) echo "FAILED: go $*"; return 1 ;;
  esac
}
