package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"

	"concord/catalog/entry/entrytext"
)

var connectCAVerbs = []verb{
	{name: "connect ca get-config", lenient: true, usage: "[options]",
		synopsis: "Shows the configuration of the mesh CA", example: "connect ca get-config",
		about: "Shows the configuration of the mesh CA, without its secrets.", setup: none(getCAConfig)},
	{name: "connect ca set-config", usage: "[options]",
		synopsis: "Updates the configuration of the mesh CA, or rotates its root",
		about: "Replaces the configuration of the mesh CA with that in a file. If it has a new private key or another key " +
			"type, the root is rotated. The new root is cross-signed, so services keep trusting each other.",
		example: "connect ca set-config -config-file ca.json", setup: setCAConfig},
}

func getCAConfig(c *call) error {
	out, err := c.api.Do(http.MethodGet, "/v1/connect/ca/configuration", nil, nil)
	if err != nil {
		return fmt.Errorf("Error querying CA configuration: %w", err)
	}
	var b bytes.Buffer
	if err := json.Indent(&b, out, "", "\t"); err != nil {
		return fmt.Errorf("Error formatting CA configuration: %w", err)
	}
	c.outputJSON(b.String())
	return nil
}

func setCAConfig(fs *flag.FlagSet) func(*call) error {
	file := fs.String("config-file", "", "File with the configuration in JSON, as get-config shows it.")
	force := fs.Bool("force-without-cross-signing", false,
		"Rotate the root without cross-signing it. Services may reject each other until all have the new root.")
	return func(c *call) error {
		if *file == "" {
			return errors.New("The -config-file flag is required")
		}
		text, err := c.document(*file)
		if err != nil {
			return fmt.Errorf("Error reading config file: %w", err)
		}
		var config struct {
			Provider                 string
			Config                   map[string]any
			State                    map[string]string `json:",omitempty"`
			ForceWithoutCrossSigning bool
			CreateIndex, ModifyIndex uint64
		}
		if err := entrytext.Unmarshal(text, &config); err != nil {
			return fmt.Errorf("Error parsing config file: %w", in(*file, err))
		}
		config.ForceWithoutCrossSigning = config.ForceWithoutCrossSigning || *force
		if _, err := c.api.Do(http.MethodPut, "/v1/connect/ca/configuration", nil, &config); err != nil {
			return fmt.Errorf("Error setting CA configuration: %w", err)
		}
		c.ui.Output("Configuration updated!")
		return nil
	}
}
