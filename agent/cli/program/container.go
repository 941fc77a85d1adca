package program

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"concord/catalog/entry/entrytext"
)

// containerFolder is the environment variable that the image sets. It names the folder of its settings and data.
const containerFolder = "CONCORD_IMAGE"

// imageDefaults is the file in that folder whose settings are meant to be overridden.
const imageDefaults = "default.hcl"

// inContainer returns the arguments that those of a container stand for. People know them, the folders and the
// variables from the image of Consul.
func inContainer(args []string) ([]string, error) {
	folder := os.Getenv(containerFolder)
	if folder == "" {
		return args, nil
	}
	if len(args) > 0 && slices.Contains([]string{"consul", "concord"}, args[0]) {
		args = args[1:]
	}
	if len(args) > 0 && args[0] == "probe" {
		return aimProbe(folder, args)
	}
	if len(args) == 0 || args[0] != "agent" {
		return args, nil
	}
	// What the user writes counts before the file with the defaults.
	out := []string{"agent", "-config-file=" + filepath.Join(folder, imageDefaults), configDirFlag(folder)}
	const local = "CONSUL_LOCAL_CONFIG"
	if text := os.Getenv(local); text != "" {
		if _, err := entrytext.Object(text); err != nil {
			return nil, fmt.Errorf("%s: %w", local, err)
		}
		out = append(out, "-hcl="+text)
	}
	for _, v := range [][2]string{{"CONSUL_BIND_INTERFACE", "-bind="}, {"CONSUL_CLIENT_INTERFACE", "-client="}} {
		if name := os.Getenv(v[0]); name != "" {
			address, err := addressOf(name)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", v[0], err)
			}
			out = append(out, v[1]+address)
		}
	}
	return append(out, args[1:]...), nil
}

func configDirFlag(folder string) string { return "-config-dir=" + filepath.Join(folder, "config") }

// addressOf is the first address of a network interface, of IPv4 if it has one.
func addressOf(name string) (string, error) {
	i, err := net.InterfaceByName(name)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	all, err := i.Addrs()
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	found := ""
	for _, a := range all {
		n, ok := a.(*net.IPNet)
		switch {
		case !ok || n.IP.IsLinkLocalUnicast():
		case n.IP.To4() != nil:
			return n.IP.String(), nil
		case found == "":
			found = n.IP.String()
		}
	}
	if found == "" {
		return "", fmt.Errorf("the network interface %s has no address", name)
	}
	return found, nil
}
