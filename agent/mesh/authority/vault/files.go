package vault

import (
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const (
	// maxFile bounds a file with certificates or a secret, in bytes.
	maxFile = 5 << 20
	// look does not wait for the other end of a pipe.
	look = os.O_RDONLY | syscall.O_NONBLOCK
)

// given are the folders where Kubernetes and others put the secrets of a program.
var given = []string{"/var/run/secrets", "/run/secrets"}

// readSecret reads a file for a login. A client that may write the settings also chooses the address that gets it.
// So the file must be below one of the folders, or be one that the server's own configuration names. No link leads out
// of a folder.
func readSecret(name string, folders, own []string) (string, error) {
	name = filepath.Clean(name)
	folder, inner, err := locate(name, folders, own)
	if err != nil {
		return "", err
	}
	if folder == "" {
		return readFile(name)
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return "", err
	}
	defer root.Close()
	return content(root.OpenFile(inner, look, 0))
}

// locate finds the folder that allows a file, and the file's name in there. Both are empty if own allows the file.
func locate(name string, folders, own []string) (folder, inner string, err error) {
	if slices.Contains(own, name) {
		return "", "", nil
	}
	for _, folder := range folders {
		if inner, err := filepath.Rel(folder, name); err == nil && filepath.IsLocal(inner) {
			return folder, inner, nil
		}
	}
	return "", "", fmt.Errorf("the file %s is neither below %s nor named in connect.ca_config of this server's own "+
		"configuration: move it, list its directory in token_dirs, or write the AuthMethod there too, on each server",
		name, strings.Join(folders, " or "))
}

func readFile(name string) (string, error) { return content(os.OpenFile(name, look, 0)) }

// content reads a file that was opened.
func content(f *os.File, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", f.Name())
	}
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return "", fmt.Errorf("%s has more than %d bytes", f.Name(), maxFile)
	}
	return strings.TrimSpace(string(text)), err
}

// pair reads a certificate and its key.
func pair(certFile, keyFile string) (*tls.Certificate, error) {
	cert, err := readFile(certFile)
	if err != nil {
		return nil, err
	}
	key, err := readFile(keyFile)
	if err != nil {
		return nil, err
	}
	both, err := tls.X509KeyPair([]byte(cert), []byte(key))
	return &both, err
}
