//go:build cloud

package discover

// The tag asked for the providers of clouds, which a program of its own has now. This line ends the build and says so.
const _ int = "-tags cloud is no longer supported: build with go build -C cmd/concord-cloud -o FILE"
