package wire

import (
	"concord/catalog"
	"concord/catalog/level"
)

// Level is the format level of the first release that understands a request. It is above level.Newest if the command or
// procedure is of a later release.
func (r *Request) Level() uint8 {
	switch {
	case r.Read != nil:
		return catalog.QueryLevel(r.Read.Query)
	case r.Procedure != nil:
		return level.OfProcedure(numberOf(r.Procedure))
	}
	return level.OfCommand(CommandKind(r.Command))
}
