package contexts

import "cmp"

// Settings are the connection settings of one source: the flags or the environment.
type Settings struct {
	Context string
	Addrs   []string
	Token   string
	CAFile  string
}

// Connection is the result of Select.
type Connection struct {
	Context
	Name   string // the context that is used, if any
	CAFile string // if set, it replaces Context.CA
}

// Select combines the flags, the environment and the saved contexts, in this order of precedence.
// A saved token goes only to its own context's addresses, unless the flags name both the context
// and other addresses. An explicit address, or Local by name, works even if the file is invalid.
func Select(flags, env Settings, load func() (File, error)) (Connection, error) {
	if flags.Context != "" { // the environment may describe another cluster
		env = Settings{}
	}
	addrs := flags.Addrs
	if len(addrs) == 0 {
		addrs = env.Addrs
	}
	var conn Connection
	f, err := load()
	conn.Name = cmp.Or(flags.Context, env.Context, f.Current, Local)
	if err == nil || cmp.Or(flags.Context, env.Context) == Local {
		conn.Context, err = f.Get(conn.Name)
	}
	switch {
	case len(addrs) > 0 && flags.Context == "" && (err != nil || !conn.has(addrs)):
		conn = Connection{}
	case err != nil:
		return conn, err
	}
	if len(addrs) > 0 {
		conn.Addrs = addrs
	}
	conn.Token, conn.CAFile = cmp.Or(flags.Token, env.Token, conn.Token), cmp.Or(flags.CAFile, env.CAFile)
	return conn, nil
}
