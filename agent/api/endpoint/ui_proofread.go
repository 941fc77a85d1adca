package endpoint

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strconv"

	"github.com/hashicorp/hcl/hcl/ast"
	"go.yaml.in/yaml/v3"

	"concord/agent/mesh/envoy/bootstrap"
	"concord/catalog/acl"
	"concord/catalog/acl/policy"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/internal/text/hcltext"
)

// misprint is what is wrong with a text, and where. Line and Column count from 1; 0: the whole text.
type misprint struct {
	Line, Column int
	Message      string
}

// proofreaders find the first mistake in a text of their language.
var proofreaders = map[string]func(text []byte) *misprint{"json": proofreadJSON, "yaml": proofreadYAML,
	"hcl": proofreadHCL, "policy": proofreadPolicy, "entry": proofreadEntry}

// edits are the permissions to write what the editors of the UI edit.
var edits = writes(acl.Key, acl.ACL, acl.Service, acl.Intentions, acl.Mesh, acl.Operator)

// proofread tells an editor what is wrong with a text. It changes nothing, and depends on nothing but the text.
func proofread(q *request) (any, error) {
	check := proofreaders[q.Params.Get("language")]
	if check == nil {
		return nil, BadRequest("The parameter language must be json, yaml, hcl, policy or entry")
	}
	text, err := q.Body.ReadAll(MaxBody, "")
	if err != nil {
		return nil, err
	}
	if len(text) > shortBody || q.Params.Get("language") == "entry" && isCostly(text) {
		if err := q.authorizeAny(edits); err != nil {
			return nil, err
		}
	}
	out := []misprint{}
	if wrong := check(text); wrong != nil {
		out = append(out, *wrong)
	}
	return out, nil
}

func proofreadJSON(text []byte) *misprint {
	err := json.Unmarshal(text, new(json.RawMessage))
	if err == nil {
		return nil
	}
	at := len(text)
	if wrong := (*json.SyntaxError)(nil); errors.As(err, &wrong) {
		at = max(0, int(wrong.Offset)-1)
	}
	before := text[:min(at, len(text))]
	return &misprint{1 + bytes.Count(before, []byte("\n")), at - bytes.LastIndexByte(before, '\n'), err.Error()}
}

var yamlLine = regexp.MustCompile(`^yaml: line (\d+): `)

// proofreadYAML reads all documents of a text, but not what their aliases stand for, which can be much longer.
func proofreadYAML(text []byte) *misprint {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		err := d.Decode(new(yaml.Node))
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			message, line := err.Error(), 0
			if found := yamlLine.FindStringSubmatch(message); found != nil {
				line, _ = strconv.Atoi(found[1])
				message = message[len(found[0]):]
			}
			return &misprint{line, 0, message}
		}
	}
}

func proofreadHCL(text []byte) *misprint {
	err := hcltext.Read(string(text), hcltext.MaxDepth, func(*ast.ObjectList) error { return nil })
	if wrong := (*hcltext.Error)(nil); errors.As(err, &wrong) {
		return &misprint{wrong.Pos.Line, wrong.Pos.Column, wrong.Err.Error()}
	}
	return misprintWithoutPlace(err)
}

func proofreadPolicy(text []byte) *misprint {
	_, err := policy.Parse(string(text))
	if err == nil {
		err = policy.CheckIgnored(string(text))
	}
	wrong := misprintWithoutPlace(err)
	if err != nil {
		wrong.Line, wrong.Column = policy.Place(err)
	} else if ignored := policy.Ignored(string(text)); len(ignored) > 0 {
		wrong = &misprint{ignored[0].Line, ignored[0].Column, ignored[0].Message}
	}
	return wrong
}

// proofreadEntry checks a configuration entry in JSON, but not whether it contradicts others.
func proofreadEntry(text []byte) *misprint {
	if wrong := proofreadJSON(text); wrong != nil {
		return wrong
	}
	e, err := entrytext.JSON(text)
	if err == nil {
		err = entry.Finish(e)
	}
	if err == nil {
		_, err = storable(e)
	}
	if err == nil {
		err = bootstrap.Check(e)
	}
	return misprintWithoutPlace(err)
}

// misprintWithoutPlace is a mistake without a place.
func misprintWithoutPlace(err error) *misprint {
	if err == nil {
		return nil
	}
	return &misprint{Message: err.Error()}
}
