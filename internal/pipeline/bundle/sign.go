package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
)

// namespace keeps these signatures apart from those for other purposes (PROTOCOL.sshsig).
const namespace = "observer-patch"

// signSums signs a bundle's SHA256SUMS with an ssh key: a private key file, or a public one
// whose private half an agent holds.
func signSums(ctx context.Context, dir, key string) error {
	sums := filepath.Join(dir, SumsFile)
	sign := []string{"-Y", "sign", "-q", "-f", key, "-n", namespace, sums}
	if _, err := toolchain.Run(ctx, toolchain.Command{Path: "ssh-keygen", Args: sign}); err != nil {
		return fmt.Errorf("sign %s: %w", SumsFile, err)
	}
	return nil
}

// CheckSignature checks the signature of the bundle's sums, and with them of every file, by a signer of an
// allowed-signers file (ssh-keygen(1), ALLOWED SIGNERS). A missing or wrong signature is exit code 4.
func (c *Bundle) CheckSignature(ctx context.Context, allowed, signer string) (err error) {
	signature, ok := c.Files[SignatureFile]
	if !ok {
		return errkind.Integrity.Errorf("%s is not signed: it has no %s", c.Dir, SignatureFile)
	}
	// ssh-keygen reads signatures from files only. This one is in a directory that nobody else can write.
	temp, err := os.MkdirTemp("", "observer-patch-signature-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	file := filepath.Join(temp, SignatureFile)
	if err := os.WriteFile(file, signature, 0o600); err != nil {
		return err
	}
	_, err = toolchain.Run(ctx, toolchain.Command{Path: "ssh-keygen", Stdin: bytes.NewReader(c.Files[SumsFile]),
		Args: []string{"-Y", "verify", "-f", allowed, "-I", signer, "-n", namespace, "-s", file}})
	if err != nil {
		return errkind.Integrity.Errorf("%s is not signed by %s: %w", c.Dir, signer, err)
	}
	return nil
}
