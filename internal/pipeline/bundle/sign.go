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

// namespace prevents reuse of signatures made for other purposes (OpenSSH PROTOCOL.sshsig).
const namespace = "observer-patch"

// signSums signs SHA256SUMS in dir. key is the path of an SSH private key, or of the public half of a key in
// ssh-agent.
func signSums(ctx context.Context, dir, key string) error {
	sums := filepath.Join(dir, SumsFile)
	sign := []string{"-Y", "sign", "-q", "-f", key, "-n", namespace, sums}
	if _, err := toolchain.Run(ctx, toolchain.Command{Path: "ssh-keygen", Args: sign}); err != nil {
		return fmt.Errorf("sign %s: %w", SumsFile, err)
	}
	return nil
}

// CheckSignature verifies that the principal signer signed SHA256SUMS, and thus every file. allowed is the path of
// an allowed signers file; see ssh-keygen(1). A missing or invalid signature is an [errkind.Integrity] error.
func (b *Bundle) CheckSignature(ctx context.Context, allowed, signer string) (err error) {
	signature, ok := b.Files[SignatureFile]
	if !ok {
		return errkind.Integrity.Errorf("%s is not signed: it has no %s", b.Dir, SignatureFile)
	}
	// ssh-keygen reads signatures only from files, so write it to a private directory.
	temp, err := os.MkdirTemp("", "observer-patch-signature-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	file := filepath.Join(temp, SignatureFile)
	if err := os.WriteFile(file, signature, 0o600); err != nil {
		return err
	}
	_, err = toolchain.Run(ctx, toolchain.Command{
		Path:  "ssh-keygen",
		Stdin: bytes.NewReader(b.Files[SumsFile]),
		Args:  []string{"-Y", "verify", "-f", allowed, "-I", signer, "-n", namespace, "-s", file},
	})
	if err != nil {
		return errkind.Integrity.Errorf("%s is not signed by %s: %w", b.Dir, signer, err)
	}
	return nil
}
