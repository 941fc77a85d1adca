package catalog_test

import (
	"concord/catalog"
	"concord/catalog/catalogtest"
)

func init() {
	catalog.CoreQueries, catalog.ACLQueries = catalogtest.CoreQueries, catalogtest.ACLQueries
	catalog.NewGenerator = func(intn func(int) int, read func(catalog.Query) catalog.Answer) catalog.Generator {
		return catalogtest.New(intn, read)
	}
}
