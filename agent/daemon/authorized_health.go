package daemon

func (c *authorizedAgent) OnlyPassing() bool { return c.agent.live.Load().DNS.OnlyPassing }
