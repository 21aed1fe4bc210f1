package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/text/encoding"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// namespace prevents reuse of signatures made for other purposes (OpenSSH PROTOCOL.sshsig).
const namespace = "observer-patch"

// maxKeyFileBytes limits a key, and a file of allowed signers.
const maxKeyFileBytes = 16 << 20

// SignatureSuffix is appended to a file's name to form the name of its signature file.
const SignatureSuffix = ".sig"

// SignFile writes or replaces the signature of a file. key is the path of an SSH private key, or of the public half of
// a key in ssh-agent.
func SignFile(ctx context.Context, file, key string) error {
	// Remove any old signature, because ssh-keygen would prompt before overwriting it.
	if err := os.Remove(file + SignatureSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}

	if err := signWith(ctx, key, file); err != nil {
		return fmt.Errorf("sign %s: %w", filepath.Base(file), err)
	}
	return nil
}

// CheckKey makes a test signature with key, so that a command can detect an unusable key before it starts a long build.
// An unusable key is an [errkind.Invalid] error.
func CheckKey(ctx context.Context, key string) error {
	if _, err := os.Stat(key); err != nil {
		return errkind.Invalid.Errorf("--sign %s: there is no such key file", key)
	}

	if _, err := exec.LookPath("ssh-keygen"); err != nil {
		return errkind.Invalid.Errorf("signing needs ssh-keygen, which is not on PATH; %s", toolchain.OpenSSHPackage.Advice())
	}

	// Without a file argument, ssh-keygen signs its standard input, which is empty here.
	if err := signWith(ctx, key); err != nil {
		return errkind.Invalid.Errorf("--sign %s: %w\n"+
			"Signing needs OpenSSH 8.1 or later, a key that only you can read, and a passwd entry for your user ID", key, err)
	}
	return nil
}

// CheckFileSignature is like [Bundle.CheckSignature], but checks a file that was signed by [SignFile].
func CheckFileSignature(ctx context.Context, file, allowed, signer string) error {
	content, err := os.Open(file)
	if err != nil {
		return err
	}
	defer content.Close()
	return errkind.Integrity.Wrap(checkSignature(ctx, content, file+SignatureSuffix, allowed, signer))
}

func signWith(ctx context.Context, key string, files ...string) error {
	return withPlainText(key, func(key string) error {
		args := append([]string{"-Y", "sign", "-q", "-f", key, "-n", namespace, "--"}, files...)
		_, err := toolchain.Run(ctx, toolchain.Command{Path: "ssh-keygen", Args: args})
		return err
	})
}

func checkSignature(ctx context.Context, content io.Reader, signatureFile, allowed, signer string) error {
	return withPlainText(allowed, func(allowed string) error {
		_, err := toolchain.Run(ctx, toolchain.Command{
			Path:  "ssh-keygen",
			Stdin: content,
			Args:  []string{"-Y", "verify", "-f", allowed, "-I", signer, "-n", namespace, "-s", signatureFile},
		})
		return err
	})
}

// withPlainText passes a key or a signers file to use. ssh-keygen accepts only UTF-8 in which each line ends with a
// newline, so a file in another form is replaced with a private, temporary copy.
func withPlainText(file string, use func(file string) error) (err error) {
	content, err := safefs.ReadStream(file, maxKeyFileBytes)
	if err != nil {
		return err
	}
	text, err := textutil.Decode(content, encoding.Nop)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	text = append(bytes.TrimSpace(textutil.UnixLines(text)), '\n')
	if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && bytes.Equal(text, content) {
		return use(file)
	}

	plain, err := os.CreateTemp("", "observer-patch-key-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(plain.Name())) }()
	_, err = plain.Write(text)
	if err := errors.Join(err, plain.Close()); err != nil {
		return err
	}
	return use(plain.Name())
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
	if err := checkSignature(ctx, bytes.NewReader(b.Files[SumsFile]), file, allowed, signer); err != nil {
		return errkind.Integrity.Errorf("%s is not signed by %s: %w", b.Dir, signer, err)
	}
	return nil
}
