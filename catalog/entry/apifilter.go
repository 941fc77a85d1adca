package entry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Names of the extensions that routes of API gateways have settings for.
const (
	ExtAuthzExtension = "builtin/ext-authz"
	ExtProcExtension  = "builtin/ext-proc"
)

// ExtAuthz says whether a gateway asks the server of its extension builtin/ext-authz.
type ExtAuthz struct{ Enabled bool }

// ExtProcFilter changes what an extension builtin/ext-proc does with the requests of a rule.
type ExtProcFilter struct {
	StatPrefix string `json:",omitempty"` // identifies the extension
	Mode       string `json:",omitempty"` // "disabled" or "override"
	// With the mode override, they replace those of the extension.
	Overrides *ExtProcOverrides `json:",omitempty"`
}

// ExtProcOverrides are the settings that a rule can change.
type ExtProcOverrides struct {
	Processing *Processing `json:",omitempty"` // what is sent to the processor
}

// Processing says which parts of requests and responses a processor gets.
type Processing struct {
	Request  *ProcessedParts `json:",omitempty"` // the parts of requests
	Response *ProcessedParts `json:",omitempty"` // the parts of responses
}

// ProcessedParts are those of one direction.
type ProcessedParts struct {
	HeadersMode  string `json:",omitempty"` // SEND or SKIP
	BodyMode     string `json:",omitempty"` // SKIP, BUFFERED, BUFFERED_PARTIAL or STREAMED
	TrailersMode string `json:",omitempty"` // SEND or SKIP
	// How much of a body Envoy buffers; only the extension can set it.
	MaxBodyBytes int64 `json:",omitempty"`
}

// Parts are those of requests and of responses.
func (p *Processing) Parts() (request, response ProcessedParts) {
	p = cmp.Or(p, &Processing{})
	return *cmp.Or(p.Request, &ProcessedParts{}), *cmp.Or(p.Response, &ProcessedParts{})
}

// Check tells which mode there is not.
func (p *Processing) Check() error {
	request, response := p.Parts()
	for _, parts := range []ProcessedParts{request, response} {
		for _, mode := range []string{parts.HeadersMode, parts.TrailersMode} {
			if mode != "" && mode != "SEND" && mode != "SKIP" {
				return fmt.Errorf("HeadersMode and TrailersMode must be SEND or SKIP, not %q", mode)
			}
		}
		if !slices.Contains([]string{"", "SKIP", "BUFFERED", "BUFFERED_PARTIAL", "STREAMED"}, parts.BodyMode) {
			return fmt.Errorf("BodyMode must be SKIP, BUFFERED, BUFFERED_PARTIAL or STREAMED, not %q", parts.BodyMode)
		}
	}
	return nil
}

func checkExtProc(all []ExtProcFilter) error {
	for i, f := range all {
		err := f.check()
		if slices.ContainsFunc(all[:i], func(other ExtProcFilter) bool { return other.StatPrefix == f.StatPrefix }) {
			err = fmt.Errorf("another one has the StatPrefix %q already", f.StatPrefix)
		}
		if err != nil {
			return fmt.Errorf("ExtProc[%d], %w", i, err)
		}
	}
	return nil
}

func (f *ExtProcFilter) check() error {
	switch changes := f.Overrides != nil && f.Overrides.Processing != nil; {
	case f.Mode != "disabled" && f.Mode != "override":
		return fmt.Errorf("Mode must be disabled or override, not %q", f.Mode)
	case changes != (f.Mode == "override"):
		return errors.New("Overrides.Processing and the Mode override need each other")
	case !changes:
		return nil
	}
	if request, response := f.Overrides.Processing.Parts(); request.MaxBodyBytes != 0 || response.MaxBodyBytes != 0 {
		return errors.New("Envoy has one MaxBodyBytes for a whole listener: set it in the extension")
	}
	return f.Overrides.Processing.Check()
}
