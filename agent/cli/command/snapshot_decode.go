package command

import (
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"concord/agent/node/archive"
)

// snapshotDecode prints what Consul prints: first the description, and then the records.
func snapshotDecode(c *call) error {
	f, err := c.openSnapshot()
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := archive.Read(f, onlyCheck)
	if err != nil {
		return fmt.Errorf("Error reading snapshot: %w", err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("Error reading snapshot: %w", err)
	}
	line := func(kind string, data any) error {
		out := decoded{Type: kind}
		out.Data = out.encode(data, "/Data")
		return c.printJSON(out, "")
	}
	if err := line("SnapshotHeader", m); err != nil {
		return err
	}
	_, err = archive.Read(f, func(r archive.Record) error {
		data, err := r.Unpack()
		if err != nil {
			return err
		}
		return line(r.Kind(), data)
	})
	return err
}

// decoded is a line of snapshot decode. A snapshot does not tell text from bytes, and JSON holds only UTF-8. So text
// stays text, which programs rely on, and the line lists the strings that had to be put into base64.
type decoded struct {
	Data any
	Type string
	// These are JSON pointers (RFC 6901) into the line: to values in base64, and to fields whose names are.
	Base64, Base64Names []string `json:",omitempty"`
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// encode changes the value at a pointer so that JSON loses nothing of it.
func (d *decoded) encode(v any, at string) any {
	switch v := v.(type) {
	case string:
		if !utf8.ValidString(v) {
			d.Base64 = append(d.Base64, at)
			return base64.StdEncoding.EncodeToString([]byte(v))
		}
	case []any:
		for i := range v {
			v[i] = d.encode(v[i], at+"/"+strconv.Itoa(i))
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			value := v[name]
			if !utf8.ValidString(name) {
				delete(v, name)
				name = base64.StdEncoding.EncodeToString([]byte(name))
				d.Base64Names = append(d.Base64Names, at+"/"+pointerEscapes.Replace(name))
			}
			v[name] = d.encode(value, at+"/"+pointerEscapes.Replace(name))
		}
	}
	return v
}
