package endpoint

import (
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"concord/internal/version"
)

// readOpenAPI responds with the description of this API. All requests share its bytes, because it is large and needs no
// token.
func readOpenAPI(q *request) (any, error) {
	text := q.api.describe()
	if q.has("pretty") {
		return json.RawMessage(text), nil
	}
	return Raw{Type: TypeJSON, Bytes: text}, nil
}

var argument = regexp.MustCompile(`\{([a-z]+)\}`)

// specification describes all endpoints in the form of OpenAPI 3.1, from the tables of routes and parameters.
func specification() []byte {
	all, paths := newSchemas(), object{}
	for i := range table {
		r := &table[i]
		method, path, _ := r.parts()
		at, ok := paths[path].(object)
		if !ok {
			at = object{}
			paths[path] = at
		}
		at[strings.ToLower(method)] = r.operation(all)
	}
	text, err := json.Marshal(object{
		"openapi": "3.1.0",
		"info": object{"title": "Concord", "version": version.Version,
			"license": object{"name": "Apache 2.0", "identifier": "Apache-2.0"},
			"description": "The HTTP API of an agent, compatible with Consul's. A read that supports blocking queries " +
				"returns the header X-Consul-Index. Pass its value as the parameter index of the next read to wait for a " +
				"change."},
		"servers":  []any{object{"url": "/", "description": "this agent"}},
		"security": []any{object{"token": []string{}}, object{}},
		"paths":    paths,
		"components": object{"schemas": all.byName, "parameters": commonParameters(),
			"responses": object{"Error": object{"description": "An error message",
				"content": object{string(plainText): object{"schema": object{"type": "string"}}}}},
			"securitySchemes": object{"token": object{"type": "apiKey", "in": "header", "name": "X-Consul-Token",
				"description": "The secret of an ACL token"}}},
	})
	if err != nil {
		panic(err) // the tables have only types that can be encoded
	}
	return text
}

// operation describes a route.
func (r *row) operation(all *schemas) object {
	method, path, names := r.parts()
	out := object{"operationId": operationID(method, path), "summary": r.summary, "tags": []string{groupOf(path)},
		"responses": object{"200": object{"description": "Done", "content": content(all, r.gives)},
			"default": object{"$ref": "#/components/responses/Error"}}}
	if r.gives == nil {
		out["responses"].(object)["200"] = object{"description": "Done"}
	}
	if r.takes.text != "" {
		out["requestBody"] = object{"description": r.takes.text, "content": content(all, r.takes.body)}
	}
	var needs []string
	for _, need := range r.needs {
		needs = append(needs, "`"+need.String()+"`")
	}
	if needs != nil {
		out["description"] = "The token needs " + strings.Join(needs, ", ") + " on the resources of the request."
	}
	list := []any{}
	for _, found := range argument.FindAllStringSubmatch(path, -1) {
		list = append(list, object{"name": found[1], "in": "path", "required": true, "description": inPath[found[1]],
			"schema": object{"type": "string"}})
	}
	for _, name := range names {
		list = append(list, parameters[name].describe(name))
	}
	for _, name := range commonNames {
		if method == http.MethodGet || slices.Contains(ofWrites, name) {
			list = append(list, object{"$ref": "#/components/parameters/" + name})
		}
	}
	out["parameters"] = list
	return out
}

// ofWrites are the common parameters that mean something in a write.
var ofWrites = words("dc datacenter pretty token")

// operationID makes getKvKey of "GET /v1/kv/{key}". Programs that generate clients call their functions so.
func operationID(method, path string) string {
	id, separates := strings.ToLower(method), func(c rune) bool { return strings.ContainsRune("/{}-.", c) }
	for _, word := range strings.FieldsFunc(strings.TrimPrefix(path, "/v1"), separates) {
		id += exported(word)
	}
	return id
}

// content describes a body or a response.
func content(all *schemas, v any) object {
	switch v := v.(type) {
	case nil:
		return object{"application/json": object{}}
	case media:
		schema := object{"type": "string"} // without one, tools that generate clients leave the endpoint out
		if v == anyBytes || v == tarball {
			schema["format"] = "binary"
		}
		return object{string(v): object{"schema": schema}}
	case either:
		var of []any
		for _, one := range v {
			of = append(of, all.of(reflect.TypeOf(one)))
		}
		return object{"application/json": object{"schema": object{"anyOf": of}}}
	}
	return object{"application/json": object{"schema": all.of(reflect.TypeOf(v))}}
}

func commonParameters() object {
	out := object{}
	for _, name := range commonNames {
		out[name] = parameters[name].describe(name)
	}
	return out
}

func (p parameter) describe(name string) object {
	schema, text := object{"type": "string"}, p.effect
	switch p.value {
	case "flag", "true or false":
		schema = object{"type": "boolean"}
	case "number":
		schema = object{"type": "integer"}
	case "text":
	default:
		text = p.value + ": " + text
	}
	out := object{"name": name, "in": "query", "description": text, "schema": schema}
	if p.value == "flag" {
		out["allowEmptyValue"] = true
	}
	if strings.Contains(p.effect, "may be repeated") {
		out["schema"] = object{"type": "array", "items": schema}
	}
	return out
}
