package sim

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// numberedWriter gives TTLs to keys that consist of digits, and the upkeepChecker expects each to expire. It first
// writes keys that outlast the run. Then it waits for an index at which index and key of a short-lived one have the same
// digits as those of a lasting one, such as 100 and "7" after 10 and "07". Chance alone would hardly ever draw that.
type numberedWriter struct {
	loop
	lasting []string // the digits of the index and the key of each
}

const lastingKeys = 20

func numberedWriters(w *World) []actor {
	x := &numberedWriter{}
	x.loop = w.newLoop("numbered", "numbered", 10*ms, 50*ms, x.next)
	return []actor{x}
}

func (x *numberedWriter) next() {
	if len(x.lasting) < lastingKeys {
		x.write(fmt.Sprintf("%04d", x.rng.IntN(10_000)), time.Hour)
		return
	}
	applied := x.w.checks.spare.machine.Applied()
	index := strconv.FormatUint(applied.Index+applied.Offset+1, 10)
	for _, digits := range x.lasting {
		if key, ok := strings.CutPrefix(digits, index); ok && key != "" {
			x.write(key, catalog.MinKeyTTL)
			return
		}
	}
	x.later()
}

func (x *numberedWriter) write(key string, ttl time.Duration) {
	c := &catalog.WriteWithTTL{Write: catalog.KVWrite{Op: catalog.KVSet, Key: key}, TTL: ttl}
	x.w.askAny(x.rng, command(c), func(resp *wire.Response) {
		if resp.Code == wire.OK && len(x.lasting) < lastingKeys {
			x.lasting = append(x.lasting, strconv.FormatUint(resp.Result.Index, 10)+key)
		}
		x.later()
	})
}
