package admission

import (
	"reflect"

	"concord/catalog"
)

// EntrySize is the approximate size of an instance, node or check, and keySize that of a key without its value.
const EntrySize, keySize = 1 << 10, 1 << 8

// Footprint is the approximate memory of a result. Single records take little.
func Footprint(result any) (size int) {
	switch v := result.(type) {
	case *catalog.DirEntry:
	case []*catalog.DirEntry:
		for _, e := range v {
			size += keySize + len(e.Value)
		}
	case *catalog.TxnAnswer:
		for i := range v.Results {
			if kv := v.Results[i].KV; kv != nil {
				size += keySize + len(kv.Value)
			}
		}
	case []string:
		size = len(v) * keySize
	case *catalog.Changes:
		size = Footprint(v.Changed) + len(v.Removed)*keySize
	case []*catalog.NodeOverview:
		for _, o := range v {
			size += (1+len(o.Services))*EntrySize + ofChecks(o.Checks)
		}
	case []*catalog.CheckServiceNode:
		for _, i := range v {
			size += 2*EntrySize + ofChecks(i.Checks)
		}
	case []*catalog.HealthCheck:
		size = ofChecks(v)
	case *catalog.NodeServices:
		if v != nil {
			size = len(v.Services) * EntrySize
		}
	default:
		if all := reflect.ValueOf(result); all.Kind() == reflect.Slice || all.Kind() == reflect.Map {
			size = all.Len() * EntrySize
		}
	}
	return size
}

// ofChecks is the footprint of checks, whose programs write as much as they like.
func ofChecks(list []*catalog.HealthCheck) (size int) {
	for _, c := range list {
		size += EntrySize + len(c.Output) + len(c.Notes)
	}
	return size
}
