//go:build !linux

package need

func writeToParent(string) bool { return false }
