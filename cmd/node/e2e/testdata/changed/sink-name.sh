# The name of the DogStatsD server does not resolve yet when the agent starts.
cat >main.go <<'END'
package main

import (
	"io"
	"net"
	"os"
)

func main() {
	sink, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 9), Port: 8125})
	if err != nil {
		panic(err)
	}
	io.Copy(os.Stdout, sink)
}
END
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/sink" "$PWD/main.go"
./sink >metrics &
echo '127.0.0.1 localhost' >hosts
echo 'nameserver 127.0.0.1' >resolv.conf

# start sets $result to "runs", or to the agent's exit code.
start() {
  unshare --mount sh -c 'mount --bind hosts /etc/hosts && mount --bind resolv.conf /etc/resolv.conf && exec "$@"' sh \
    concord agent -dev -hcl="telemetry { $1 }" >agent.log 2>&1 &
  await eval "! kill -0 $! || curl -s http://127.0.0.1:8500/v1/status/leader | grep :8300"
  result=runs
  kill -0 $! || wait $! || result=$?
}
name='dogstatsd_addr = "metrics.invalid:8125"'

# A failed start is right for an operator who has asked for it, or has mistyped the address.
for setting in "$name, retry_failed_connection = false" 'dogstatsd_addr = "udp://127.0.0.9:8125"'; do
  start "$setting"
  right [ $result = 1 ]
  grep telemetry.dogstatsd_addr agent.log
done

start "$name"
await grep 'lookup metrics.invalid' agent.log
wrong [ $result = 1 ]
echo '127.0.0.9 metrics.invalid' >>hosts
[ $result = runs ] || start "$name"
await grep -q '^consul\.' metrics
