package command

import (
	"fmt"

	"concord/internal/sys/durable"
)

// actAsOwner comes before a command opens a data directory, so on Windows it refuses the command.
func actAsOwner(string) error {
	return fmt.Errorf("Error opening the data directory: %w", durable.CheckSystem())
}
