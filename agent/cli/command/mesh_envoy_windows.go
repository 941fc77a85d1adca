package command

import "errors"

func (*envoyFlags) start([]byte, []string) error {
	return errors.New("this command cannot start Envoy on Windows: print its configuration with -bootstrap, " +
		"and start Envoy with that")
}
