package usertext

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesAsEditorsSaveThem(t *testing.T) {
	for name, file := range map[string]string{
		"UTF-8":             "ä\nb\n",
		"UTF-8 with a mark": "\xef\xbb\xbfä\nb\n",
		"UTF-16LE":          "\xff\xfe\xe4\x00\n\x00b\x00\n\x00",
		"UTF-16BE":          "\xfe\xff\x00\xe4\x00\n\x00b\x00\n",
		"CR":                "ä\rb\r",
		"CR and LF":         "ä\rb\n",
		"two marks":         "\ufeff\ufeffä\nb\n",
		"two joined files":  "\ufeffä\n\ufeffb\n",
	} {
		text, err := Decode([]byte(file))
		require.NoError(t, err, name)
		require.Equal(t, "ä\nb\n", string(text), name)
	}
}

// A template gets such a value from a file of Windows.
func TestACRInAStringEndsNoLine(t *testing.T) {
	text, err := Decode([]byte("# 19\"\rid = \"b\r\"\r\n"))
	require.NoError(t, err)
	require.Equal(t, "# 19\"\nid = \"b\r\"\r\n", string(text))
}

func TestOtherEncodingsAreNamedByFileAndLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	for file, line := range map[string]string{
		"secret\n\xe4":                  "2",
		"\xef\xbb\xbfsecret\xe4":        "1",
		"s\x00e\x00":                    "1", // UTF-16 without a mark
		"\xff\xfe\x00\x00s\x00\x00\x00": "1", // UTF-32
	} {
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		_, err := ReadFile(path)
		require.ErrorIs(t, err, ErrEncoding)
		require.EqualError(t, err, path+": line "+line+": this is not text in UTF-8: save the file as UTF-8")
	}
}

func TestCommentsAroundPEMMayHaveAnyEncoding(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca.pem")
	const file = "friendlyName: M\xfcller\n-----BEGIN CERTIFICATE-----\n"
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	text, err := ReadPEM(path)
	require.NoError(t, err)
	require.Equal(t, file, string(text))

	require.NoError(t, os.WriteFile(path, []byte("\x30\x82\x01\x00"), 0o600)) // DER
	_, err = ReadPEM(path)
	require.ErrorIs(t, err, ErrEncoding)
}
