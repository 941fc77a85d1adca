package catalog

import (
	"fmt"
	"net/netip"
	"slices"

	"concord/catalog/entry"
	"concord/internal/field"
)

// Portable is a record that can move to another cluster, in an archive of the state. Everything else in a state follows
// from such records.
type Portable interface {
	at() *RaftIndex
	// restore puts the record into a state, or returns why that is refused. Then it has changed nothing.
	restore(a *applier) (refusal string)
}

// Restore puts a record into the state with the indexes that it had. What the record belongs to, such as its node, must
// be there already. Call Settle at the end.
func Restore(txn Txn, r Portable) (refusal string, err error) { return new(Restorer).Restore(txn, r) }

// Restorer restores many records into one state. In an archive, the records of a node or the checks of an instance
// follow one another, so it keeps the last node and instance that it has read. Between two calls, nothing else may
// change those tables.
type Restorer struct {
	// Needs is the format level that servers need for the rows so far, besides what the function Needs says of each record.
	Needs uint8

	a applier

	node    *Node        // as the state has it; nil: unknown
	host    string       // the node of service, as a part
	service *NodeService // as node
}

// Restore is the function of that name.
func (r *Restorer) Restore(txn Txn, p Portable) (refusal string, err error) {
	at := p.at()
	r.a = applier{reader: reader{view: txn, coder: r.a.coder}, txn: txn, index: max(1, at.ModifyIndex),
		created: at.CreateIndex, unwatched: true, maxGraves: maxGraves, graveBatch: graveBatch, buffer: r.a.buffer}
	switch p := p.(type) {
	case *HealthCheck:
		refusal = r.check(p)
	case *Node:
		refusal = r.putNode(p)
	case *Instance:
		r.service, refusal = nil, p.restore(&r.a)
	default:
		r.node, r.service, refusal = nil, nil, p.restore(&r.a)
	}
	if r.a.err != nil {
		return "", fmt.Errorf("catalog: restore %T: %w", p, r.a.err)
	}
	return refusal, nil
}

// putNode skips a node that the state has already. Consul repeats it with each of its services and checks.
func (r *Restorer) putNode(n *Node) (refusal string) {
	if r.node != nil && sameBody(encode(n), encode(r.node)) {
		return ""
	}
	refusal = n.restore(&r.a)
	r.node, r.service = r.a.node(fold(n.Node)), nil
	return refusal
}

// check restores a check with one look at its instance. An instance has a node, so that needs no look.
func (r *Restorer) check(h *HealthCheck) (refusal string) {
	part, c := fold(h.Node), Register{Node: h.Node, Check: h, SkipNodeUpdate: true}
	if h.ServiceID == "" || c.validate() != nil {
		return h.restore(&r.a)
	}
	if r.service == nil || r.host != part || r.service.ID != h.ServiceID {
		// The name spares the look at the index. If it is wrong, the usual way finds the instance.
		primary := key(tableServices, fold(h.ServiceName), part, fold(h.ServiceID))
		r.host, r.service = part, find[NodeService](&r.a.reader, primary)
	}
	if r.service == nil {
		return h.restore(&r.a)
	}
	if len(h.ServiceTags) == 0 && r.service.hasLongTags() { // the cluster that saved it had no copy either
		r.a.format, r.Needs = sinceSharedTags, sinceSharedTags
	}
	_, checks := normalized(&c)
	r.a.writeCheck(part, checks[0], r.service)
	return ""
}

// Newest is the greatest index of a record.
func Newest(r Portable) uint64 { return max(r.at().CreateIndex, r.at().ModifyIndex) }

// Needs is the number that a server must know to have the record, because of its fields; 0: every release reads it.
func Needs(p Portable) uint8 {
	if r, ok := p.(record); ok && encode(r)[0] != codecVersion {
		return encode(r)[0]
	}
	if e, ok := p.(*ConfigEntry); ok {
		if e.since() == 0 && entry.Recent(e.Entry()) {
			return sinceGatewayFields
		}
		return e.since()
	}
	if v, ok := p.(*VirtualAddresses); ok && slices.ContainsFunc(v.Manual, netip.Addr.Is6) {
		return sinceManualIPv6
	}
	if r, ok := p.(interface{ isYounger() bool }); ok && r.isYounger() {
		return sinceConsul2
	}
	return 0
}

// DropOrphans deletes the keys that the given sessions hold, if the state lacks their session. It returns their names.
// Their holders may still be there, so the usual lock-delay follows. Call it before Settle, which would free such keys.
func DropOrphans(txn Txn, sessions []string) (names []string, err error) {
	a := applier{reader: reader{view: txn}, txn: txn, unwatched: true}
	for _, id := range sessions {
		if a.session(id) != nil {
			continue
		}
		for _, held := range a.values(key(tableLocks, esc(id))) {
			name := string(held[1:])
			a.delete(key(tableKV, name))
			a.endTTL(name)
			a.moveLock(name, id, "")
			a.addLockDelay(name, DefaultLockDelay)
			names = append(names, name)
		}
	}
	return names, a.err
}

// Settle ends the restoring of records into a state. It frees keys whose sessions did not come, after the usual
// lock-delay, because their holders may still be there. Services without a virtual address of their own get one that no
// other has. It also removes the indexes of topics. The restore of a state changes every topic, unless PastIndexes
// follow.
func Settle(txn Txn) error {
	a := applier{reader: reader{view: txn}, txn: txn}
	free := map[string]string{} // keys, by their rows in tableLocks
	a.scan(key(tableLocks), func(k, held []byte) bool {
		if part, _, _ := cut(string(k[1:])); a.session(unesc(part)) == nil {
			free[string(k)] = string(held[1:])
		}
		return true
	})
	for row, name := range free {
		e, _ := a.entry(name)
		e.Session = ""
		a.set(key(tableKV, name), appendEntry(nil, &e))
		a.delete([]byte(row))
		a.addLockDelay(name, DefaultLockDelay)
	}
	a.settleVirtual()
	a.deleteRange([]byte{tableIndexes}, []byte{tableGraveStats + 1})
	return a.err
}

// now are the indexes of a record that a command creates.
func (a *applier) now() RaftIndex {
	if a.created != 0 {
		return RaftIndex{CreateIndex: a.created, ModifyIndex: a.index}
	}
	return RaftIndex{CreateIndex: a.index, ModifyIndex: a.index}
}

// Export returns the record in a row of the state, nil if the row follows from others.
func Export(k, value []byte) (Portable, error) {
	r, err := readRow(k, value)
	return r.portable, err
}

// row is what a row of the state says.
type row struct {
	index    uint64   // the greatest index in it
	portable Portable // nil: the row follows from others, or means nothing to another cluster
}

// KnowsTable tells whether this release has a table.
func KnowsTable(table byte) bool { return int(table) < len(tables) && tables[table] != nil }

func readRow(k, value []byte) (row, error) {
	if len(k) == 0 || !KnowsTable(k[0]) {
		return row{}, ErrVersion
	}
	return tables[k[0]](k, value)
}

// localRow reads a row of a table whose records mean nothing to another cluster.
func localRow[T any, P recordOf[T]](_, value []byte) (row, error) {
	v, err := decode[T, P](value)
	if err != nil {
		return row{}, err
	}
	i := P(v).at()
	return row{index: max(i.CreateIndex, i.ModifyIndex)}, nil
}

// archivedRow reads a row of a table whose records are in archives.
func archivedRow[T any, P interface {
	recordOf[T]
	Portable
}](_, value []byte) (row, error) {
	v, err := decode[T, P](value)
	if err != nil {
		return row{}, err
	}
	return row{index: Newest(P(v)), portable: P(v)}, nil
}

// pointerRow reads a row of an index of a table, whose values are keys of that table.
func pointerRow(table byte) func(k, value []byte) (row, error) {
	return func(_, value []byte) (row, error) {
		if len(value) < 2 || value[0] != table {
			return row{}, ErrCorrupt
		}
		return row{}, nil
	}
}

func (n *Node) restore(a *applier) (refusal string) {
	if n.Node == "" {
		return ErrNoNode.Error()
	}
	if err := validateNodeID(n.ID); err != nil {
		return err.Error()
	}
	// A node of a transaction may have no address.
	return a.register(&Register{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality})
}

// Instance is a service instance of a node.
type Instance struct {
	Node string // in any case
	NodeService
}

func (i *Instance) Fields(c *field.Coder) {
	c.String(&i.Node)
	i.NodeService.Fields(c)
}

func (i *Instance) restore(a *applier) (refusal string) {
	return a.registerOn(i.Node, &Register{Service: &i.NodeService})
}

func (h *HealthCheck) restore(a *applier) (refusal string) {
	return a.registerOn(h.Node, &Register{Check: h})
}

// registerOn registers a service or a check of a node that is there.
func (a *applier) registerOn(node string, r *Register) (refusal string) {
	n := a.node(fold(node))
	if n == nil {
		return fmt.Sprintf("its node %q is missing", node)
	}
	r.Node, r.SkipNodeUpdate = node, true
	if err := r.validate(); err != nil {
		return err.Error()
	}
	return a.registerBy(&nodePlan{current: n}, r)
}

// instanceRow reads a row of tableServices, whose key names the node.
func instanceRow(k, value []byte) (row, error) {
	s, err := decode[NodeService](value)
	if err != nil {
		return row{}, err
	}
	_, rest, ok := cut(string(k[1:]))
	node, _, found := cut(rest)
	if !ok || !found {
		return row{}, ErrCorrupt
	}
	return row{index: max(s.CreateIndex, s.ModifyIndex), portable: &Instance{Node: unesc(node), NodeService: *s}}, nil
}

// entryHead is room for what the record of a key has besides its value and its session.
const entryHead = 32

func (e *DirEntry) restore(a *applier) (refusal string) {
	if e.Key == "" {
		return ErrNoKey.Error()
	}
	if len(e.Key) > MaxKeySize {
		return ErrKeySize.Error()
	}
	a.set(key(tableKV, e.Key), appendEntry(make([]byte, 0, entryHead+len(e.Value)), e))
	a.moveLock(e.Key, "", e.Session) // the session may come later
	return ""
}

func (t *KeyTTL) restore(a *applier) (refusal string) {
	if t.TTL < MinKeyTTL || t.TTL > MaxKeyTTL {
		return ErrKeyTTL.Error()
	}
	a.setRecord(key(tableKeyTTLs, t.Key), t)
	return ""
}

func (s *Session) restore(a *applier) (refusal string) {
	create := CreateSession{*s}
	if err := create.validate(); err != nil {
		return err.Error()
	}
	return create.apply(a).Err
}

func (p *Coordinate) restore(a *applier) (refusal string) {
	if err := p.Validate(); err != nil {
		return err.Error()
	}
	if a.node(fold(p.Node)) == nil {
		return fmt.Sprintf("its node %q is missing", p.Node)
	}
	a.setRecord(key(tableCoordinates, fold(p.Node), p.Segment), p)
	return ""
}

func (c *AutopilotConfig) restore(a *applier) (refusal string) {
	a.setRecord(autopilotKey, c)
	return ""
}
