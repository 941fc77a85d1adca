//go:build system

package tier

// System tells whether the tests are built with the tag system.
const System = true
