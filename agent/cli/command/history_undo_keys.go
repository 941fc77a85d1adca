package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"concord/catalog"
)

// revertOf returns the request that takes back a write, if that write has only changed keys.
func revertOf(records []catalog.HistoryRecord) (in revertRequest, ok bool) {
	if len(records) == 0 || slices.ContainsFunc(records, func(r catalog.HistoryRecord) bool {
		return r.Kind != "key" || r.Op == "many" || r.Op == "lock" || r.Op == "unlock"
	}) {
		return in, false
	}
	name, exact := records[0].Name, true
	for _, r := range records {
		exact = exact && r.Name == name && len(r.Keys) == 0
		for !strings.HasPrefix(r.Name, name) {
			name = strings.ToValidUTF8(name[:len(name)-1], "")
		}
	}
	if in.Undo = records[0].Index; exact {
		in.Key = name
	} else {
		in.Prefix = &name
	}
	return in, true
}

// undoKeys fails if all keys have changed again, because the write then stands.
func (c *call) undoKeys(in revertRequest, format string) error {
	var out reverted
	body, err := c.api.Do(http.MethodPut, historyPath+"/revert", nil, in)
	if err != nil {
		return c.historyFailure(err)
	}
	if err := json.Unmarshal(body, &out); err != nil {
		return err
	}
	if format == "json" {
		err = c.indented(out)
	} else if in.Prefix != nil {
		c.printRevert(&out, &in, *in.Prefix, fmt.Sprint("to before the write at index ", in.Undo))
	} else {
		c.printRevert(&out, &in, in.Key, fmt.Sprint("to before the write at index ", in.Undo))
	}
	if err == nil && out.Created+out.Updated+out.Deleted == 0 && out.Skipped+out.Purged > 0 {
		return exit(1)
	}
	return err
}
