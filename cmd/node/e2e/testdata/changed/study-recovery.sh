# The SWIM of the paper loses half of a pool just after a cut of 7 s has ended. A cut of 1 s does no harm.
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/workbench" ./cmd/workbench
recovery() {
  ./workbench study gossip -preset=swim -members=32 -events="0s cut even/odd for $1" -duration=40s -seeds=1 \
    -measure=recovery -out "$1" >&2
  awk -F, 'NR == 1 { for (i = 1; i <= NF; i++) if ($i == "recovery (s)") column = i } NR == 2 { print $column }' "$1/gossip-runs.csv"
}
parted=$(recovery 7s)
united=$(recovery 1s)
wrong [ "$parted" = 0.05 ]
right [ "$united" = 0.05 ]
