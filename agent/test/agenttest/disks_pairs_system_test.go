//go:build system

package agenttest

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"
)

// pairCells harm several files of one server together. Each fault of a store's small file meets each fault of the log's
// end. Two such files get equal faults, with and without that end. Each other small file meets a flipped bit there.
func pairCells() (cells []diskCell) {
	add := func(demand diskOutcome, harms ...diskHarm) {
		name := "pair"
		for _, h := range harms {
			name += "/" + h.String()
		}
		cells = append(cells, diskCell{name, demand, harms[0].target.needsSecure(), harmingAHolder(harms)})
	}
	end := diskTarget{newestSegment.name, logSegments, nil, []diskBlock{lastBatch}}
	small := slices.DeleteFunc(slices.Clone(storeTargets), func(t diskTarget) bool {
		return len(t.blocks) != 1 || t.blocks[0].name != textBlock[0].name || t.below(stateFolder)
	})
	for i, first := range small {
		for fault, harm := range first.harms() {
			for _, atEnd := range end.harms() {
				add(endsRecovered, harm, atEnd)
			}
			for _, second := range small[i+1:] {
				add(endsRecovered, harm, second.harms()[fault])
				add(endsRecovered, harm, second.harms()[fault], end.harms()[fault])
			}
		}
	}
	for _, target := range smallTargets() {
		for _, harm := range target.harms() {
			if harm.fault == missingFile || harm.fault == flippedBit {
				add(endsStopped, harm, end.flipped())
			}
		}
	}
	return cells
}

// harmingAHolder harms one of the two servers that have the last write. It returns first, with the one that lacks it.
func harmingAHolder(harms []diskHarm) func(*diskTrial) {
	return func(d *diskTrial) {
		d.startHealthy()
		leader, holder := d.servers[0], d.servers[1]
		d.crash(d.servers[2])
		require.True(d, d.ledger.write(leader, tableValue))
		restore := holder.freezeData()
		d.crash(d.servers...)
		restore()
		d.servers = d.servers[1:]
		for _, h := range harms {
			d.harm(0, h)
		}
		d.start()
		time.Sleep(8 * time.Second) // for an election that must not succeed without the write
		d.servers = append(d.servers, leader)
	}
}
