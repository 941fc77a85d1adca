package report

import (
	"cmp"
	_ "embed"
	"encoding/base64"
	"html/template"
	"strings"

	"concord/sim/study"
)

//go:embed page.html
var pageSource string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{"printable": study.Printable}).Parse(pageSource))

// page has all results in one file, which needs no other file and no script.
func (r report) page(studyName string, plots []File) string {
	type violation struct{ Summary, Detail, Command string }
	data := struct {
		Title, About, Method, Verdict string
		Violations                    []violation
		Notes                         []string
		Plots                         []template.HTML
		Sections                      []section
		Command, Commit               string
		FileName, File                string
		Download                      template.URL
	}{Title: r.title(), About: strings.TrimSpace(r.About), Method: r.method(), Notes: r.notes(),
		Verdict:  cmp.Or(verdict(r.Cells), "No verdict: no run was checked for safety."),
		Sections: append(r.results(), r.assumptions()), Command: r.repeat, Commit: r.Commit, FileName: studyName + StudySuffix}
	for _, c := range r.Cells {
		if isUnsafe(c) {
			summary, detail, command := r.violation(c)
			data.Violations = append(data.Violations, violation{summary, detail, command})
		}
	}
	for _, plot := range plots { // the library has escaped the texts of a plot
		data.Plots = append(data.Plots, template.HTML(plot.Text[strings.Index(plot.Text, "<svg"):]))
	}
	data.File, _ = r.File() // a study that cannot be written does not run
	data.Download = template.URL("data:application/yaml;base64," + base64.StdEncoding.EncodeToString([]byte(data.File)))
	var b strings.Builder
	if err := pageTemplate.Execute(&b, data); err != nil {
		panic(err) // the template does not fit its data
	}
	return b.String()
}
