package catalog

import (
	"fmt"
	"reflect"
	"slices"

	"concord/internal/field"
)

// All kinds of commands, queries and answers, by their numbers in logs and messages. Other releases know these numbers,
// so none ever gets another meaning. A new kind gets the next one, and package level says which release introduced it.

var commands = numbered("command", []Command{
	1:  new(Register),
	2:  new(Deregister),
	3:  new(KVWrite),
	4:  new(SetAutopilot),
	5:  nil, // a part of a restore (wire.Restore)
	6:  new(TxnWrite),
	7:  new(UpdateCoordinates),
	8:  new(CreateSession),
	9:  new(DestroySession),
	10: new(EndLockDelays),
	11: new(WriteQuery),
	12: new(DeleteQuery),
	13: new(WriteWithTTL),
	14: new(EndKeys),

	kindGuarded: new(Guarded),

	16: new(StartACL),
	17: new(BootstrapACL), // kindBootstrap
	18: new(WriteToken),
	19: new(DeleteToken),
	20: new(EndTokens),
	21: new(WritePolicy),
	22: new(DeletePolicy),
	23: new(WriteRole),
	24: new(DeleteRole),
	25: new(CopyACL),
	26: new(WriteAuthMethod),
	27: new(DeleteAuthMethod),
	28: new(WriteBindingRule),
	29: new(DeleteBindingRule),
	30: new(Login),
	31: new(Logout),
	32: new(WriteAuthority),
	33: new(WriteConfigEntry),
	34: new(DeleteConfigEntry), // kindDeleteEntry
	35: new(CopyConfigEntries),
	36: new(BindGateways),
	37: new(AssignAddresses),
	38: new(WritePeering),
	39: new(DeletePeering),
	40: new(WriteImported),
	41: new(WriteTrust),

	// Numbers of fields that came later. A server without them would apply a command in another way.
	kindMarked: nil, // the mark of a command with such fields
	43:         nil, // sinceParts: CopyACL.Part and ACLChanges.Gone
	44:         nil, // sinceSessionChecks: Probe.SessionName and AutopilotExtras
	45:         nil, // sinceGatewayFields: WriteConfigEntry.Recent
	46:         nil, // sincePorts: NodeService.Ports, and named ports in its Proxy
	47:         nil, // sinceConsul2: Token.Name, the entry rate-limit, and auth methods with assertions

	48: new(SetVirtualRanges),

	SinceWriteIDs: nil,
	50:            nil, // sinceRouting: Imported.Routing, DeleteAuthMethod.LocalOnly and AnyBehindTCP
	51:            nil, // sinceRequestLimit: the entry control-plane-request-limit

	kindUseTokens: new(UseTokens),

	SinceHistory: nil, // a command with its origin (wire.WithOrigin), the entry history, ModifyTime and StatusSince
	54:           new(TendHistory),
	kindRevert:   new(RevertKeys),
	kindPurge:    new(PurgeHistory),

	sinceCheckedRevert: nil, // RevertKeys.UnchangedSince
	SinceAllowance:     nil, // Origin.Limited and RevertKeys.Force

	SinceUndo: new(Undo),

	SinceReplacements: nil, // EndTokens.ExpiredBy and TendHistory.Limit
	SinceOwners:       nil, // no field: it changes which commands are permitted, and what a revert skips

	SinceBorders: new(NoteBackup), // also DirEntry.TTL, and it changes which commands are permitted
}, typeOf)

// SinceHistory is known to the servers that can record changes.
const SinceHistory = 53

// SinceAllowance is known to the servers that can record a command without its old values.
const SinceAllowance = 58

// SinceUndo is known to the servers that can apply an Undo, and that heed Origin.Checks.
const SinceUndo = 59

// SinceReplacements is known to the servers that look at both records when one replaces another.
const SinceReplacements = 60

// SinceOwners is known to the servers that ask for the permission of every record that a command changes.
const SinceOwners = 61

// SinceBorders is known to the servers that ask for mesh:write before a write moves the cluster's border.
const SinceBorders = 62

// SinceLedger is known to the servers that record backups and restores (tableLasting).
const SinceLedger = SinceBorders

// sinceDistances is known to the servers that keep the distance of a virtual address from the start of its range.
const sinceDistances = SinceBorders

// sinceManualIPv6 is known to the servers that have tableManualIPv6.
const sinceManualIPv6 = SinceBorders

// sinceEndedKeys is known to the servers whose revert of a prefix skips the keys that ended with their sessions.
const sinceEndedKeys = SinceOwners

// SinceHistoryLimit is known to the servers that heed TendHistory.Limit.
const SinceHistoryLimit = SinceReplacements

const (
	kindBootstrap   = 17
	kindDeleteEntry = 34
	kindUseTokens   = 52
	kindRevert      = 55
	kindPurge       = 56

	sinceCheckedRevert = 57
)

// MayEnableHistory tells whether a command of a kind may turn the history on. In a cluster that was founded with it,
// the deletion of its entry does.
func MayEnableHistory(kind uint8, founded bool) bool {
	return kind >= SinceHistory || founded && kind == kindDeleteEntry
}

// IsRevert tells whether a client's command of a kind is a RevertKeys.
func IsRevert(kind uint8) bool {
	return kind == kindRevert || kind == sinceCheckedRevert || kind == SinceAllowance
}

// IsBootstrap tells whether a client's command of a kind is a BootstrapACL.
func IsBootstrap(kind uint8) bool { return kind == kindBootstrap }

// NeedsHistory tells whether commands of a kind are accepted only while the history is on.
func NeedsHistory(kind uint8) bool {
	return IsRevert(kind) || kind == kindPurge || kind == kindUseTokens || kind == SinceUndo
}

const (
	sinceParts         = 43
	sinceSessionChecks = 44
	sinceGatewayFields = 45
	sincePorts         = 46
	sinceConsul2       = 47
	sinceDigests       = SinceWriteIDs
	sinceRouting       = 50
	sinceRequestLimit  = 51
)

// SinceWriteIDs is known to the servers that keep the receipts of writes. No entry needs it: others skip a write's ID.
const SinceWriteIDs = 49

// SinceLocalOnly is known to the servers that heed DeleteAuthMethod.LocalOnly.
const SinceLocalOnly = sinceRouting

// needsSince ends a command whose content, and not a field, needs a number.
func needsSince(c *field.Coder, number uint8, needs bool) {
	c.Since(number)
	c.Bool(&needs)
}

// kindMarked comes before the number of the youngest field in a command (field.Coder.Mark).
const kindMarked = 42

// kindGuarded is the command that contains another one, which is one of innerCommands.
const kindGuarded = 15

var innerCommands = commands.without(kindGuarded)

var queries = numbered("query", []Query{
	1:        new(NodesQuery),
	2:        new(ServicesQuery),
	3:        new(ServiceNodesQuery),
	4:        new(NodeServicesQuery),
	5:        new(NodeChecksQuery),
	6:        new(ServiceChecksQuery),
	7:        new(StateChecksQuery),
	8:        new(HealthServiceQuery),
	9:        new(KVGetQuery),
	10:       new(KVListQuery),
	11:       new(KVKeysQuery),
	12:       new(AutopilotQuery),
	13:       new(SnapshotQuery),
	14:       new(TxnQuery),
	15:       new(CoordinatesQuery),
	16:       new(CoordinateQuery),
	kindNear: new(NearQuery),
	18:       new(AddressQuery),
	19:       new(SessionsQuery),
	20:       new(LockDelaysQuery),
	21:       new(PreparedQueries),
	22:       new(FindQuery),
	23:       new(KeyTTLsQuery),
	24:       new(InstancesQuery),
	26:       new(OverviewQuery),
	27:       new(UsageQuery),
	28:       new(RightsQuery),
	29:       new(TokensQuery),
	30:       new(PoliciesQuery),
	31:       new(RolesQuery),
	32:       new(ACLChangesQuery),
	33:       new(AuthMethodsQuery),
	34:       new(BindingRulesQuery),
	35:       new(AuthorityQuery),
	36:       new(AuthorityConfigQuery),
	37:       new(RootsQuery),

	kindSince: new(SinceQuery),
	39:        new(ConfigEntriesQuery),
	40:        new(ConfigChangesQuery),
	41:        new(BindingsQuery),
	42:        new(IntentionsQuery),
	43:        new(ChainQuery),
	44:        new(GatewayServicesQuery),
	45:        new(LocksQuery),
	46:        new(PeeringsQuery),
	47:        new(ExportedQuery),
	48:        new(ExportQuery),
	49:        new(ImportedQuery),
	kindPeer:  new(PeerQuery),
	51:        new(TrustQuery),
	52:        new(MeshGatewaysQuery),
	53:        new(VirtualRangesQuery),
	54:        new(InitialTokensQuery),
	55:        new(RoutingQuery),
	56:        new(HistoryConfigQuery),
	57:        new(HistoryStatusQuery),
	58:        new(HistoryQuery),
	59:        new(PastQuery),
	60:        new(RevertQuery),
	61:        new(BackupsQuery),
}, typeOf)

// Some queries contain another one, which is one of innerQueries.
const (
	kindNear  = 17
	kindSince = 38
	kindPeer  = 50
)

var innerQueries = queries.without(kindNear, kindSince)

// plainQueries contain no other one.
var plainQueries = innerQueries.without(kindPeer)

// answers are the types of Answer.Value.
var answers = numbered("answer", []answerKind{
	1:  listOf[Node](),
	2:  valueOf(describeTags),
	3:  listOf[ServiceNode](),
	4:  valueOf(describeOptional[NodeServices]),
	5:  listOf[HealthCheck](),
	6:  listOf[CheckServiceNode](),
	7:  valueOf(describeOptional[DirEntry]),
	8:  listOf[DirEntry](),
	9:  valueOf(describeNames),
	10: valueOf(describeOptional[AutopilotConfig]),
	11: valueOf(describeRef[SnapshotPage]),
	12: valueOf(describeRef[TxnAnswer]),
	13: listOf[Coordinate](),
	14: listOf[Session](),
	15: listOf[LockDelay](),
	16: listOf[PreparedQuery](),
	17: listOf[KeyTTL](),
	20: listOf[NodeOverview](),
	21: valueOf(describeRef[Usage]),
	22: valueOf(describeOptional[Rights]),
	23: listOf[Token](),
	24: listOf[Policy](),
	25: listOf[Role](),
	26: valueOf(describeRef[ACLChanges]),
	27: listOf[AuthMethod](),
	28: listOf[BindingRule](),
	29: valueOf(describeOptional[Authority]),
	30: valueOf(describeOptional[AuthorityConfig]),
	31: listOf[Root](),

	kindChanges: valueOf(describeRef[Changes]),
	33:          listOf[ConfigEntry](),
	34:          valueOf(describeRef[ConfigChanges]),
	35:          listOf[Intention](),
	36:          valueOf(describeRef[CompiledChain]),
	37:          listOf[GatewayService](),
	38:          listOf[Peering](),
	39:          listOf[Exported](),
	40:          listOf[Imported](),
	41:          listOf[Trust](),
	42:          valueOf(describeRef[HistoryConfig]),
	43:          valueOf(describeRef[HistoryStatus]),
	44:          valueOf(describeRef[HistoryPage]),
	45:          valueOf(describeRef[PastKeys]),
	46:          valueOf(describeRef[Reverted]),
	47:          valueOf(describeRef[Purged]),
	48:          valueOf(describeRef[Undone]),
	49:          valueOf(describeRef[Backups]),
}, func(k answerKind) reflect.Type { return k.is })

// kindChanges is the answer that contains another one, which is one of innerAnswers.
const kindChanges = 32

var innerAnswers = answers.without(kindChanges)

// tables are all tables, by the first byte of their keys, with the functions that read a row. They check the rows of a
// state that is taken over, and say which records archives have.
var tables = [...]func(k, value []byte) (row, error){
	tableNodes:        archivedRow[Node],
	tableNodeIDs:      nodeIDRow,
	tableServices:     instanceRow,
	tableNodeServices: pointerRow(tableServices),
	tableChecks:       archivedRow[HealthCheck],
	tableNodeChecks:   pointerRow(tableChecks),
	tableStateChecks:  pointerRow(tableChecks),
	tableTags:         tagRow,
	tableKV:           entryRow,
	tableIndexes:      indexRow,
	tableGraves:       graveRow,
	tableGraveStats:   graveStatsRow,
	tableConfig:       configRow,
	tableCoordinates:  archivedRow[Coordinate],
	tableSessions:     archivedRow[Session],
	tableNodeSessions: pointerRow(tableSessions),
	tableLocks:        pointerRow(tableKV),
	tableLockDelays:   localRow[LockDelay],
	tableQueries:      archivedRow[PreparedQuery],
	tableQueryNames:   pointerRow(tableQueries),
	tableKeyTTLs:      localRow[KeyTTL],
	tableTokens:       archivedRow[Token],
	tableTokenSecrets: pointerRow(tableTokens),
	tablePolicies:     archivedRow[Policy],
	tablePolicyNames:  pointerRow(tablePolicies),
	tableRoles:        archivedRow[Role],
	tableRoleNames:    pointerRow(tableRoles),
	tableAuthMethods:  archivedRow[AuthMethod],
	tableBindingRules: archivedRow[BindingRule],
	tableRoots:        archivedRow[Root],

	tableMesh:           pointerRow(tableServices),
	tableVirtual:        virtualRow(4),
	tableVirtualNumbers: ownerRow(4),
	tableManualIPv6:     virtualRow(16),
	tableManualOwners:   ownerRow(16),

	tableConfigEntries: archivedRow[ConfigEntry],
	tableEntryUsers:    pointerRow(tableConfigEntries),

	tablePeerings: archivedRow[Peering],
	tableImported: localRow[Imported],

	tableSessionChecks: pointerRow(tableChecks),

	tableTokenUses: localRow[tokenUse],

	tableGatewayNames: archivedRow[MeshGatewayName],

	tableLasting: lastingRow,
}

// kinds is such a list.
type kinds[T any] struct {
	what    string
	list    []T
	numbers []uint8
	byType  map[reflect.Type]uint8
}

// numbered makes a list of kinds, whose types typeOf returns.
func numbered[T any](what string, list []T, typeOf func(T) reflect.Type) kinds[T] {
	k := kinds[T]{what: what, list: list, byType: map[reflect.Type]uint8{}}
	for n := range list {
		if t := typeOf(list[n]); t != nil {
			k.numbers = append(k.numbers, uint8(n))
			k.byType[t] = uint8(n)
		}
	}
	return k
}

func (k kinds[T]) without(numbers ...uint8) kinds[T] {
	k.numbers = slices.DeleteFunc(slices.Clone(k.numbers), func(n uint8) bool { return slices.Contains(numbers, n) })
	return k
}

// all returns an empty value of each kind.
func (k *kinds[T]) all() (list []T) {
	for _, number := range k.numbers {
		list = append(list, empty(k.list[number]))
	}
	return list
}

// choose writes the number of a value's kind, or reads or draws one; false if the number is not known.
func (k *kinds[T]) choose(c *field.Coder, value any) (kind T, ok bool) {
	number := k.byType[reflect.TypeOf(value)]
	if c.Kind(&number, k.what, k.numbers); slices.Contains(k.numbers, number) {
		return k.list[number], true
	}
	if !c.Reading() {
		panic(fmt.Sprintf("catalog: %T is not in the list of kinds of %s", value, k.what))
	}
	return kind, false
}

// describe describes a value of one of several kinds: its number comes before its fields.
func describe[T field.Record](c *field.Coder, all *kinds[T], v *T) {
	kind, ok := all.choose(c, *v)
	if !ok {
		return
	}
	if c.Reading() {
		*v = empty(kind)
	}
	(*v).Fields(c)
}

func typeOf[T any](v T) reflect.Type { return reflect.TypeOf(v) }

func empty[T any](kind T) T { return reflect.New(reflect.TypeOf(kind).Elem()).Interface().(T) }

// Commands returns an empty command of each kind.
func Commands() []Command { return commands.all() }

// NewestCommand is the greatest number of a kind of command, or of fields in commands.
func NewestCommand() uint8 { return uint8(len(commands.list) - 1) }

// Queries returns an empty query of each kind.
func Queries() []Query { return queries.all() }

// AnyCommand is a command of any kind, as the log has it.
type AnyCommand struct {
	Command Command
	// Needs is the number of the youngest field that is set, which servers must know.
	Needs uint8
}

func (a *AnyCommand) Fields(c *field.Coder) {
	c.Mark(kindMarked, a.Needs, NewestCommand())
	describe(c, &commands, &a.Command)
}

// AnyQuery is a query of any kind, as messages have it.
type AnyQuery struct{ Query Query }

func (a *AnyQuery) Fields(c *field.Coder) { describe(c, &queries, &a.Query) }
