package study

// Study is a question to the simulator, and the contents of a study file, which is YAML.
//
// It has a dimension for each setting in Vary, and one named "variant" if it has Variants. Each combination of their
// values is a Cell, and runs with the same seeds.
type Study struct {
	Subject string `yaml:"subject"`
	Title   string `yaml:"title,omitempty"`
	// About stands above the table.
	About string `yaml:"about,omitempty"`
	// Commit is the one that wrote the file.
	Commit string `yaml:"commit,omitempty"`
	// Seeds is the number of runs of each cell, and From the first seed.
	Seeds int    `yaml:"seeds"`
	From  uint64 `yaml:"from"`
	// Parallel, if not 0, limits the runs at a time, for those that need much memory.
	Parallel int `yaml:"parallel,omitempty"`
	// Settings hold for all cells. A variant may replace one of them.
	Settings Pairs `yaml:"settings,omitempty"`
	// Vary has lists and ranges: "on,off", "0..6", "0..70/10" with a step, or "150ms..2s".
	Vary     Pairs     `yaml:"vary,omitempty"`
	Variants []Variant `yaml:"variants,omitempty"`
	// Table has the columns of the table. Without any, it shows each measure.
	Table []Quantity `yaml:"table,omitempty"`
	// Plots are the plots. Without any, each column of the table gets one.
	Plots     []Plot      `yaml:"plots,omitempty"`
	Published []Published `yaml:"published,omitempty"`
	// Quick and Patient are what the options of those names change.
	Quick   *Effort `yaml:"quick,omitempty"`
	Patient *Effort `yaml:"patient,omitempty"`
	// Files has the contents of the files that settings name. Others are read from beside the study file.
	Files map[string]string `yaml:"files,omitempty"`

	former []*Effort // what With has replaced
}

// Variant is a named set of settings.
type Variant struct {
	Name string `yaml:"name"`
	Set  Pairs  `yaml:"set,omitempty"`
	// Add is like Set, but keeps the settings of the variant before.
	Add Pairs `yaml:"add,omitempty"`
}

// Effort replaces the number of seeds, and the values of some settings and dimensions. Plots and published figures
// whose cells are then missing are left out.
type Effort struct {
	Seeds    int   `yaml:"seeds,omitempty"`
	Settings Pairs `yaml:"settings,omitempty"`
	Vary     Pairs `yaml:"vary,omitempty"`
}

// Quantity is a statistic of a measure over the seeds of a cell.
type Quantity struct {
	Measure string `yaml:"measure"`
	// Statistic is mean, median, min, max, sum, a percentile such as p99.9, or share: the percentage of the runs in which
	// the event happened, that is, whose value is neither 0 nor Never. The default is the mean, or the median if a run is
	// censored.
	Statistic string `yaml:"statistic,omitempty"`
	// PercentOf turns it into a percentage of the same statistic in another cell, such as {variant: SWIM}, or of another
	// measure, such as {measure: probes}.
	PercentOf Pairs `yaml:"percent-of,omitempty"`
}

// Plot is one SVG file.
type Plot struct {
	// Name is that of the file, without .svg. The default is the measure.
	Name  string `yaml:"name,omitempty"`
	Title string `yaml:"title,omitempty"`
	// Kind is lines, bars, cdf or series. The default is series for a measure over time, lines if X has numbers, or bars.
	Kind     string `yaml:"kind,omitempty"`
	Quantity `yaml:",inline"`
	// X is the dimension along which lines and bars go, by default the first. The others tell the lines apart.
	// X may also be a measure, such as requests. Each line then joins the cells that differ only in their load.
	X string `yaml:"x,omitempty"`
	// Where selects cells by the values of dimensions. A list selects several.
	Where Pairs `yaml:"where,omitempty"`
	// Log is x, y or xy, for logarithmic axes.
	Log string `yaml:"log,omitempty"`
	// UpTo, if not 0, is where the axis of the measure ends, in a cdf or a series.
	UpTo float64 `yaml:"up-to,omitempty"`
}

// Published is a figure from a paper. Their table has a column for each cell that Where selects, such as one with
// the paper's rules and one with Concord's. Plots of the same quantity mark it.
type Published struct {
	Quantity `yaml:",inline"`
	Where    Pairs `yaml:"where,omitempty"`
	// Value is in the measure's unit. Bound is "over" or "under" if the paper gives no more than that.
	Value  float64 `yaml:"value"`
	Bound  string  `yaml:"bound,omitempty"`
	Source string  `yaml:"source"`
	// Runs is how many the paper had, for a figure that depends on that, such as a maximum. Fewer are not compared.
	Runs int `yaml:"runs,omitempty"`
}
