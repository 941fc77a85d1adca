package catalogtest

import (
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/internal/some"
)

// history draws a command that configures the history or uses it.
func (g *Generator) history(index uint64) catalog.Command {
	if !record[catalog.HistoryConfig](g, &catalog.HistoryConfigQuery{}).Enabled && g.oneIn(2) {
		return g.writeOrDelete(g.configEntry(entry.KindHistory, meshNames)) // the others need it
	}
	switch g.intn(7) {
	case 0:
		return g.writeOrDelete(g.configEntry(entry.KindHistory, meshNames))
	case 1:
		return &catalog.TendHistory{Elected: g.oneIn(2)}
	case 2:
		return &catalog.PurgeHistory{Kind: pick(g, catalog.HistoryKinds...), Names: g.scope()}
	case 3, 4:
		return g.revert(index)
	}
	return &catalog.Undo{Index: g.recorded(index, "entry", "policy", "role")}
}

func (g *Generator) revert(index uint64) *catalog.RevertKeys {
	at := g.recorded(index, "key")
	return pick(g, &catalog.RevertKeys{Scope: g.scope(), Undo: at},
		&catalog.RevertKeys{Scope: g.scope(), At: catalog.Moment{Index: at}, UnchangedSince: pick(g, 0, 0, at, index-1)})
}

func (g *Generator) scope() catalog.KeyScope {
	return catalog.KeyScope{Key: g.orNone(some.Prefixes...), Prefix: g.mostly(true)}
}

// recorded draws the index of a recent record of some kinds. Without one, it returns the given index.
func (g *Generator) recorded(index uint64, kinds ...string) uint64 {
	if page := record[catalog.HistoryPage](g, &catalog.HistoryQuery{Kinds: kinds, Limit: 3}); len(page.Records) > 0 {
		return pick(g, page.Records...).Index
	}
	return index
}
