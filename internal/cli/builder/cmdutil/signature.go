package cmdutil

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// SignatureFlags require a bundle to be signed.
type SignatureFlags struct {
	// Signer is the required principal; empty to skip the signature check.
	Signer  string
	allowed string
}

// AddFlags registers --signer and --allowed-signers.
func (s *SignatureFlags) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&s.Signer, "signer", "", "principal in the allowed signers file that must have signed the bundle")
	f.StringVar(&s.allowed, "allowed-signers", "", "allowed signers file in ssh-keygen's format; required with --signer")
}

// Validate returns a usage error if only one of the flags is set.
func (s *SignatureFlags) Validate() error {
	if (s.Signer == "") != (s.allowed == "") {
		return errkind.Invalid.Errorf("--signer and --allowed-signers must be used together")
	}
	return nil
}

// Open reads the bundle in dir and, if --signer is set, verifies its signature.
func (s *SignatureFlags) Open(ctx context.Context, dir string) (*bundle.Bundle, error) {
	b, err := bundle.Open(dir)
	if err != nil || s.Signer == "" {
		return b, err
	}
	return b, b.CheckSignature(ctx, s.allowed, s.Signer)
}

// WarnUnsigned logs a warning unless --signer is set.
func (s *SignatureFlags) WarnUnsigned(env *Env) {
	if s.Signer == "" {
		env.Log.Warn("the bundle's signature was not checked: checksums detect corruption, " +
			"but not tampering; use --signer and --allowed-signers")
	}
}
