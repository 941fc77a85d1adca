package envoy

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"concord/internal/text/typo"
)

//go:embed operators.txt
var operatorList string

// word is what Envoy replaces in texts.
type word struct {
	example  string         // of what may follow it
	form     *regexp.Regexp // of that
	inHeader bool           // whether it may stand in the value of a header
}

var operators = func() map[string]word {
	all, now := map[string]word{}, word{}
	for line := range strings.Lines(operatorList) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0 || fields[0] == "#":
		case line[0] != ' ':
			now = word{example: strings.Trim(fields[0], "-"), form: regexp.MustCompile(`^(` + fields[1] + `)$`)}
		default:
			for _, name := range fields {
				name, now.inHeader = strings.CutPrefix(name, "*")
				all[name] = now
			}
		}
	}
	return all
}()

// operator is one in a text, such as %REQ(a):5%.
type operator struct{ whole, name, rest string }

// An argument may have brackets of its own, as an expression in CEL does.
var operatorForm = regexp.MustCompile(
	`%(?:([A-Z][A-Z0-9_]*)((?:\((?:[^()%]|\([^()%]*\))*\)|\([^)]*\))?(?::[0-9]+)?)%|%)?`)

// encodedByte is what looks like an operator in a URL such as /caf%C3%A9.
var encodedByte = regexp.MustCompile(`^%[A-F][0-9A-F]%$`)

// formatted is a text for a field in which Envoy replaces operators such as %PROTOCOL%. Any other percent sign stands
// for itself there. wrong says why an operator cannot be used, and then its text stands for itself, too.
func formatted(text string, wrong func(*operator) error) (out string, err error) {
	out = operatorForm.ReplaceAllStringFunc(text, func(found string) string {
		if found == "%" || found == "%%" {
			return "%%"
		}
		if encodedByte.MatchString(found) {
			return "%" + found + "%"
		}
		m := operatorForm.FindStringSubmatch(found)
		if why := wrong(&operator{found, m[1], m[2]}); why != nil {
			err = cmp.Or(err, why)
			return strings.ReplaceAll(found, "%", "%%")
		}
		return found
	})
	return out, err
}

// formattedValues is formatted for all texts in a value of JSON.
func formattedValues(v any, wrong func(*operator) error) (out any, err error) {
	switch v := v.(type) {
	case string:
		return formatted(v, wrong)
	case map[string]any:
		all := make(map[string]any, len(v))
		for _, k := range slices.Sorted(maps.Keys(v)) {
			one, why := formattedValues(v[k], wrong)
			all[k], err = one, cmp.Or(err, why)
		}
		return all, err
	case []any:
		all := make([]any, len(v))
		for i := range v {
			one, why := formattedValues(v[i], wrong)
			all[i], err = one, cmp.Or(err, why)
		}
		return all, err
	}
	return v, nil
}

// expressions are operators with a language of their own, which only Envoy knows.
var expressions = []string{"CEL", "TYPED_CEL", "COALESCE"}

// inAccessLog tells why the access log of the proxy-defaults may not have an operator. The operators of the mesh write
// it, so it may have expressions.
func inAccessLog(o *operator) error {
	if slices.Contains(expressions, o.name) {
		return nil
	}
	return inLog(o)
}

// withoutExpressions is a format without the operators that only Envoy can check.
func withoutExpressions(text string) string {
	return operatorForm.ReplaceAllStringFunc(text, func(found string) string {
		if slices.Contains(expressions, operatorForm.FindStringSubmatch(found)[1]) {
			return "-"
		}
		return found
	})
}

// inLog tells why Envoy does not take an operator.
func inLog(o *operator) error {
	w, known := operators[o.name]
	switch {
	case slices.Contains(expressions, o.name) && (!known || !w.form.MatchString(o.rest)):
		return fmt.Errorf("the operator %s is not allowed in config entries, because only Envoy can validate it",
			o.whole)
	case !known:
		hint := ""
		if near := typo.Nearest(o.name, slices.Sorted(maps.Keys(operators))); near != "" {
			hint = " Do you mean " + near + "?"
		}
		return fmt.Errorf("Envoy has no operator %s.%s For a percent sign, write %%%%", o.whole, hint)
	case !w.form.MatchString(o.rest):
		return fmt.Errorf("Envoy does not accept the operator %s: write it like %%%s%s%%", o.whole, o.name, w.example)
	}
	return nil
}

// inHeader tells why a header may not have an operator in its value.
func inHeader(o *operator) error {
	if err := inLog(o); err != nil || operators[o.name].inHeader {
		return err
	}
	return fmt.Errorf("the operator %s is not allowed in a header, "+
		"because it could reveal a secret of the proxies that expand it. For a percent sign, write %%%%", o.whole)
}

// placeVariables are variables of the environment that tell where an Envoy runs.
var placeVariables = regexp.MustCompile(
	`^\((HOSTNAME|(\w+_)?(POD|NODE|HOST|CONTAINER|CLUSTER)_(NAME|NAMESPACE|IP|ID|UID))\)`)

// inExtension tells why a text in an extension may not have an operator. The owner of a service writes it, and may
// choose who gets the outcome. So it does not tell the secrets in the environment of the proxy.
func inExtension(o *operator) error {
	if o.name == "ENVIRONMENT" && !placeVariables.MatchString(o.rest) {
		return fmt.Errorf("the operator %s is not allowed in an extension, because the variable could be a secret. "+
			"Only variables that name a location are allowed, such as POD_NAME, NODE_NAME and HOST_IP", o.whole)
	}
	return inLog(o)
}
