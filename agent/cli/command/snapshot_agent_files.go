package command

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/agent/config"
)

// backupKeys are the flags for the keys of the section snapshot_agent in files.
var backupKeys = map[string]string{
	"http_addr": "http-addr", "token": "token", "datacenter": "datacenter", "ca_file": "ca-file", "ca_path": "ca-path",
	"cert_file": "client-cert", "key_file": "client-key", "tls_server_name": "tls-server-name",
	"log.level": "log-level", "log.json": "log-json", "local_storage.path": "local-path",
	"snapshot.interval": "interval", "snapshot.lock_key": "lock-key", "snapshot.max_failures": "max-failures",
	"snapshot.retain": "retain", "snapshot.stale": "stale", "snapshot.service": "service",
	"snapshot.deregister_after": "deregister-after", destinationPath: "local-path",
}

const (
	// destinationPath is the successor of local_storage.path.
	destinationPath = "backup_destinations.local_storage.path"
	oneDirectory    = "snapshots are saved in one directory, so name only one, and copy the files from there"
)

// unusedBackupKey tells whether a key without a flag asks for nothing. A facility and a prefix only qualify other keys,
// which are refused.
func unusedBackupKey(key, text string) bool {
	return text == "" || text == "false" || key == "log.syslog_facility" ||
		strings.HasSuffix(key, "aws_storage.s3_key_prefix") && text == "consul-snapshot"
}

// backupRemedy says what to do instead of setting an unsupported key.
func backupRemedy(key string) string {
	switch {
	case strings.Contains(key, "local_storage["):
		return oneDirectory
	case strings.Contains(key, "_storage"):
		return "snapshots are saved in the directory local_storage.path"
	case key == "log.enable_syslog":
		return "remove it, and collect the log from standard output"
	case strings.HasPrefix(key, "login."):
		return "remove it, and set token or -token-file"
	}
	return "remove it"
}

// backupFiles sets the flags that the command line leaves out as the files say.
func backupFiles(fs *flag.FlagSet) error {
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	paths := slices.Concat(*fs.Lookup("config-file").Value.(*list), *fs.Lookup("config-dir").Value.(*list))
	values, err := config.Section(paths, "snapshot_agent", destinationPath)
	if errors.Is(err, config.ErrSeveralValues) {
		return fmt.Errorf("%w: %s", err, oneDirectory)
	} else if err != nil {
		return err
	}
	if a, b := values["local_storage.path"], values[destinationPath]; a != nil && b != nil &&
		fmt.Sprint(a) != fmt.Sprint(b) {
		return fmt.Errorf("snapshot_agent.local_storage.path differs from the path in backup_destinations: %s", oneDirectory)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text := fmt.Sprint(values[key])
		name, known := backupKeys[key]
		switch {
		case !known && unusedBackupKey(key, text):
		case !known:
			return fmt.Errorf("snapshot_agent.%s is not supported: %s", key, backupRemedy(key))
		case !given[name]:
			if err := fs.Set(name, text); err != nil {
				return fmt.Errorf("snapshot_agent.%s: %w", key, err)
			}
		}
	}
	return nil
}
