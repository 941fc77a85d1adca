package catalog

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"
)

// AppendJSON appends the same as encoding/json, several times as fast. Lookups of healthy instances and of keys are the
// most frequent requests.
func (c *CheckServiceNode) AppendJSON(b []byte) []byte {
	o := object(append(b, `{"Node":`...)).node(c.Node)
	o = append(o, `,"Service":`...).service(c.Service)
	o = append(o, `,"Checks":`...)
	if c.Checks == nil {
		return append(o, "null}"...)
	}
	o = append(o, '[')
	for i, check := range c.Checks {
		if i > 0 {
			o = append(o, ',')
		}
		o = o.check(check)
	}
	return append(o, "]}"...)
}

// AppendJSON appends the same as encoding/json.
func (e *DirEntry) AppendJSON(b []byte) []byte {
	b = append(b, `{"LockIndex":`...)
	b = strconv.AppendUint(b, e.LockIndex, 10)
	o := object(b).text(`,"Key":`, e.Key)
	o = strconv.AppendUint(append(o, `,"Flags":`...), e.Flags, 10)
	o = append(o, `,"Value":`...)
	if e.Value == nil {
		o = append(o, "null"...)
	} else {
		o = append(o, '"')
		o = base64.StdEncoding.AppendEncode(o, e.Value)
		o = append(o, '"')
	}
	if e.Session != "" {
		o = o.text(`,"Session":`, e.Session)
	}
	o = o.indexes(e.RaftIndex).time(`,"ModifyTime":`, e.ModifyTime)
	if e.TTL != 0 {
		o = o.text(`,"TTL":`, time.Duration(e.TTL).String())
	}
	return append(o, '}')
}

// object is an unfinished JSON object. Names of fields come with the brace or comma before them.
type object []byte

func (o object) text(name, v string) object { return appendJSONString(append(o, name...), v) }

func (o object) number(name string, v int) object {
	return strconv.AppendInt(append(o, name...), int64(v), 10)
}

func (o object) flag(name string, v bool) object { return strconv.AppendBool(append(o, name...), v) }

// time leaves out a zero time.
func (o object) time(name string, v time.Time) object {
	if v.IsZero() {
		return o
	}
	return append(v.AppendFormat(append(append(o, name...), '"'), time.RFC3339Nano), '"')
}

func (o object) indexes(i RaftIndex) object {
	o = strconv.AppendUint(append(o, `,"CreateIndex":`...), i.CreateIndex, 10)
	return strconv.AppendUint(append(o, `,"ModifyIndex":`...), i.ModifyIndex, 10)
}

func (o object) list(name string, v []string) object {
	o = append(o, name...)
	if v == nil {
		return append(o, "null"...)
	}
	o = append(o, '[')
	for i, s := range v {
		if i > 0 {
			o = append(o, ',')
		}
		o = appendJSONString(o, s)
	}
	return append(o, ']')
}

func (o object) table(name string, v map[string]string) object {
	o = append(o, name...)
	if v == nil {
		return append(o, "null"...)
	}
	o = append(o, '{')
	for i, k := range slices.Sorted(maps.Keys(v)) {
		if i > 0 {
			o = append(o, ',')
		}
		o = appendJSONString(append(appendJSONString(o, k), ':'), v[k])
	}
	return append(o, '}')
}

// other writes a value that few records have.
func (o object) other(name string, v any) object {
	p, err := json.Marshal(v)
	if err != nil {
		panic(err) // records have nothing that cannot be encoded
	}
	return append(append(o, name...), p...)
}

func (o object) node(n *Node) object {
	if n == nil {
		return append(o, "null"...)
	}
	o = o.text(`{"ID":`, n.ID).text(`,"Node":`, n.Node).text(`,"Address":`, n.Address).text(`,"Datacenter":`, n.Datacenter)
	o = o.table(`,"TaggedAddresses":`, n.TaggedAddresses).table(`,"Meta":`, n.Meta).indexes(n.RaftIndex)
	if n.Locality != nil {
		o = o.other(`,"Locality":`, n.Locality)
	}
	if n.PeerName != "" {
		o = o.text(`,"PeerName":`, n.PeerName)
	}
	return append(o, '}')
}

func (o object) service(s *NodeService) object {
	if s == nil {
		return append(o, "null"...)
	}
	o = append(o, '{')
	if s.Kind != "" {
		o = append(o.text(`"Kind":`, s.Kind), ',')
	}
	o = o.text(`"ID":`, s.ID).text(`,"Service":`, s.Service).list(`,"Tags":`, s.Tags).text(`,"Address":`, s.Address)
	if len(s.TaggedAddresses) > 0 {
		o = o.other(`,"TaggedAddresses":`, s.TaggedAddresses)
	}
	o = o.table(`,"Meta":`, s.Meta)
	if s.Port != 0 {
		o = o.number(`,"Port":`, s.Port)
	}
	if s.Weights == nil {
		o = append(o, `,"Weights":null`...)
	} else {
		o = append(o.number(`,"Weights":{"Passing":`, s.Weights.Passing).number(`,"Warning":`, s.Weights.Warning), '}')
	}
	o = o.flag(`,"EnableTagOverride":`, s.EnableTagOverride).indexes(s.RaftIndex)
	if s.SocketPath != "" {
		o = o.text(`,"SocketPath":`, s.SocketPath)
	}
	if s.Locality != nil {
		o = o.other(`,"Locality":`, s.Locality)
	}
	if len(s.Ports) > 0 {
		o = o.other(`,"Ports":`, s.Ports)
	}
	o = o.text(`,"PeerName":`, s.PeerName)
	if s.Proxy != "" {
		o = o.other(`,"Proxy":`, s.Proxy)
	} else {
		o = append(o, `,"Proxy":`+noProxy...)
	}
	if s.Connect.Native {
		return append(o, `,"Connect":{"Native":true}}`...)
	}
	return append(o, `,"Connect":{}}`...)
}

func (o object) check(c *HealthCheck) object {
	if c == nil {
		return append(o, "null"...)
	}
	o = o.text(`{"Node":`, c.Node).text(`,"CheckID":`, c.CheckID).text(`,"Name":`, c.Name).text(`,"Status":`, c.Status)
	o = o.text(`,"Notes":`, c.Notes).text(`,"Output":`, c.Output).text(`,"ServiceID":`, c.ServiceID).text(`,"ServiceName":`, c.ServiceName)
	o = o.list(`,"ServiceTags":`, c.ServiceTags).text(`,"Type":`, c.Type)
	if c.Definition.Probe == nil {
		o = append(o, `,"Definition":{}`...)
	} else {
		o = o.other(`,"Definition":`, c.Definition)
	}
	o = o.indexes(c.RaftIndex).text(`,"Interval":`, c.Interval).text(`,"Timeout":`, c.Timeout)
	o = o.number(`,"ExposedPort":`, c.ExposedPort)
	if c.PeerName != "" {
		o = o.text(`,"PeerName":`, c.PeerName)
	}
	return append(o.time(`,"StatusSince":`, c.StatusSince), '}')
}

// appendJSONString appends a text as encoding/json writes it.
func appendJSONString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < 0x20 || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, _ := json.Marshal(s) // a string can always be encoded
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}
