package config

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"concord/agent/api/audit"
	"concord/agent/internal/logging"
)

// auditSinks is the key whose blocks have names of the user's choice.
const auditSinks = "audit.sink"

func (b *builder) auditKeys() []key {
	return []key{
		{name: "audit.enabled", to: &b.audited, shown: "Audit.Enabled",
			help: "Write an audit record for each HTTP request: the token, the request and its result."},
		{name: auditSinks, to: &b.sinks, help: "Where to write audit records. Each sink is a named block with type " +
			"(file, stdout or syslog), path, facility, delivery_guarantee (best-effort, or blocking: a request waits until " +
			"its record is written), rotate_bytes, rotate_duration and rotate_max_files."},
	}
}

// auditSink is a block of audit.sink. Its fields are Consul Enterprise's.
type auditSink struct {
	Type, Format, Path string
	Name               string // is ignored, as in Consul: the block has the name
	Facility           string // of syslog
	DeliveryGuarantee  string `json:"delivery_guarantee"`
	RotateDuration     string `json:"rotate_duration"`
	RotateMaxFiles     int    `json:"rotate_max_files"`
	RotateBytes        int64  `json:"rotate_bytes"`
}

func (b *builder) audit() {
	sinks := map[string]map[string]any{}
	blocks(b.sinks, sinks)
	if b.audited && len(sinks) == 0 {
		b.fail("audit.enabled needs a sink: add sink \"NAME\" { type = \"file\" path = \"FILE\" }")
	}
	for _, name := range slices.Sorted(maps.Keys(sinks)) {
		s, err := readSink(name, sinks[name])
		if err != nil {
			b.fail("audit.sink %q: %v", name, err)
		}
		if b.audited {
			b.out.Agent.Audit = append(b.out.Agent.Audit, s)
		}
	}
}

// blocks finds blocks with names. HCL has a list of maps for each name, and JSON a map.
func blocks(v any, out map[string]map[string]any) {
	switch v := v.(type) {
	case []map[string]any:
		for _, m := range v {
			blocks(m, out)
		}
	case []any:
		for _, m := range v {
			blocks(m, out)
		}
	case map[string]any:
		for name, inner := range v {
			if list, ok := inner.([]map[string]any); ok && len(list) > 0 {
				inner = list[0]
			}
			if m, ok := inner.(map[string]any); ok {
				out[name] = m
			}
		}
	}
}

func readSink(name string, written map[string]any) (out audit.Sink, err error) {
	text, err := json.Marshal(written)
	if err != nil {
		return out, err
	}
	var s auditSink
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return out, err
	}
	age := 24 * time.Hour
	if s.RotateDuration != "" {
		if age, err = time.ParseDuration(s.RotateDuration); err != nil {
			return out, fmt.Errorf("rotate_duration: %w", err)
		}
	}
	if s.Type == "syslog" {
		s.Facility = cmp.Or(s.Facility, "AUTH")
		if _, err := logging.ParseFacility(s.Facility); err != nil {
			return out, err
		}
	}
	switch {
	case !slices.Contains([]string{"file", "stdout", "syslog"}, s.Type):
		return out, fmt.Errorf("unknown type %q: use file, stdout or syslog", s.Type)
	case s.Facility != "" && s.Type != "syslog":
		return out, errors.New("facility is only valid with type syslog")
	case s.Type == "file" && s.Path == "":
		return out, fmt.Errorf("type file needs a path")
	case cmp.Or(s.Format, "json") != "json":
		return out, fmt.Errorf("unknown format %q: use json", s.Format)
	case !slices.Contains([]string{"", "best-effort", "blocking"}, s.DeliveryGuarantee):
		return out, fmt.Errorf("unknown delivery_guarantee %q: use best-effort or blocking", s.DeliveryGuarantee)
	case s.Type == "stdout":
		s.Path = "-"
	}
	return audit.Sink{Name: name, Syslog: s.Facility, Blocking: s.DeliveryGuarantee == "blocking",
		File: logging.FileConfig{Path: s.Path, MaxBytes: s.RotateBytes, MaxAge: age, MaxFiles: s.RotateMaxFiles}}, nil
}
