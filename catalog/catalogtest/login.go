package catalogtest

import (
	"strings"

	"concord/catalog"
	"concord/catalog/internal/some"
)

var methodNames = []string{"ci", "CI", "k8s"}

// Login draws a command about auth methods and binding rules, or a login.
func (g *Generator) Login() catalog.Command {
	name, ruleID, method := pick(g, methodNames...), pick(g, some.QueryIDs...), g.authMethod()
	switch g.intn(8) {
	case 0, 1:
		return &catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: name, Type: pick(g, "jwt", "jwt", "oidc"),
			Config: catalog.Settings(g.orNone(`{"a":1}`))}}
	case 2:
		return &catalog.DeleteAuthMethod{Name: name}
	case 3, 4:
		isNew := len(list[catalog.BindingRule](g, &catalog.BindingRulesQuery{ID: ruleID})) == 0
		rule := catalog.BindingRule{ID: ruleID, AuthMethod: name, BindType: catalog.BindService, BindName: pick(g, "a", "b")}
		return &catalog.WriteBindingRule{Rule: rule, Create: g.mostly(isNew)}
	case 5:
		return &catalog.DeleteBindingRule{ID: ruleID}
	}
	token := bareToken(pick(g, some.Sessions...))
	if token.AuthMethod = pick(g, method.Name, strings.ToUpper(method.Name)); g.mostly(true) {
		token.ServiceIdentities = []catalog.ServiceIdentity{{ServiceName: "a"}}
	}
	return &catalog.Login{Token: token, MethodIndex: g.expected(method.ModifyIndex), Roles: pick(g, nil, aclNames[1:])}
}

func (g *Generator) authMethod() catalog.AuthMethod {
	return existing(g, &catalog.AuthMethodsQuery{}, catalog.AuthMethod{Name: pick(g, methodNames...)})
}
