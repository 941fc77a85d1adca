package config

func (b *builder) historyKeys() []key {
	return []key{
		{name: "disable_history", to: &b.noHistory,
			help: "On servers: a new cluster begins without [history](guides/history.md). " +
				"In an existing cluster, only the config entry `history` decides."},
	}
}

func (b *builder) history() { b.out.Agent.Node.HistoryByDefault = !b.noHistory }
