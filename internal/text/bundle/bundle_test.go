package bundle

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
)

func certificate(t *testing.T) string {
	_, root, err := ca.New(ca.Root{CommonName: "Test CA", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	return string(root.Cert)
}

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestTextAroundCertificatesIsNoDamage(t *testing.T) {
	t.Parallel()
	c := certificate(t)
	for name, text := range map[string]string{
		"nothing":        "",
		"CRLF":           strings.ReplaceAll(c, "\n", "\r\n"),
		"a mark":         "\ufeff" + c,
		"commented out":  "# " + strings.ReplaceAll(c, "\n", "\n# ") + "\n",
		"only its lines": strings.ReplaceAll("\n"+c, "\n-----", "\n#-----"),
		"its first line": "#" + c,
		"prose":          "Each begins with -----BEGIN CERTIFICATE-----\n-----END CERTIFICATE----- ends it.\n",
		"an example":     "  -----BEGIN CERTIFICATE-----\n  ...\n  -----END CERTIFICATE-----\n",
		"bag attributes": "Bag Attributes\n    localKeyID: 01 00 00 00\n    friendlyName: M\xfcller\nsubject=CN = a\n" + c,
		"openssl -text":  "Certificate:\n    Signature Value:\n        30:45:02:20:5b\n" + c,
		"a fingerprint":  strings.Repeat("AB", 32) + "\n" + c,
		"other blocks":   strings.ReplaceAll(c, "CERTIFICATE", "X509 CRL") + strings.ReplaceAll(c, " CERT", " TRUSTED CERT"),
		"Go rejects it":  "-----BEGIN CERTIFICATE-----\nMAMCAf8=\n-----END CERTIFICATE-----\n",
	} {
		got, err := Read(write(t, c+text+strings.TrimSpace(c)))
		require.NoError(t, err, name)
		require.True(t, x509.NewCertPool().AppendCertsFromPEM(got), name)
	}
}

func TestDamageIsNamedByFileAndLine(t *testing.T) {
	t.Parallel()
	c := certificate(t)
	lines := slices.Collect(strings.Lines(c))
	damaged := map[string]string{
		"cut off":          c[:100] + "\n" + c,
		"cut off and last": c[:40],
		"cut in BEGIN":     c[:14],
		"indented":         "  " + strings.ReplaceAll(c, "\n", "\n  "),
		"joined":           strings.TrimSpace(c) + c,
		"after prose":      "Our CA: " + c,
		"in one line":      strings.ReplaceAll(c, "\n", `\n`),
		"UTF-16":           strings.ReplaceAll(c, "", "\x00"),
		"other dashes":     strings.ReplaceAll(c, "-----", "—–"),
		"only base64":      strings.Join(lines[1:len(lines)-1], ""),
		"a wrong sign":     c[:99] + "!" + c[100:],
	}
	for i := range lines {
		damaged[fmt.Sprint("without line ", i)] = strings.Join(slices.Delete(slices.Clone(lines), i, i+1), "") + c
	}
	for name, text := range damaged {
		path := write(t, "# ours\n"+c+text)
		_, err := Read(path)
		require.ErrorIs(t, err, ErrDamaged, name)
		require.ErrorContains(t, err, fmt.Sprintf("%s: line %d: ", path, len(lines)+2), name)
	}
}
