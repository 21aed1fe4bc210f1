package cmdutil

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// SignatureFlags are the flags that ask for a signed bundle.
type SignatureFlags struct {
	// Signer is the required principal; empty to skip the signature check.
	Signer  string
	allowed string
}

func (s *SignatureFlags) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&s.Signer, "signer", "", "principal in the allowed signers file that must have signed the bundle")
	f.StringVar(&s.allowed, "allowed-signers", "", "allowed signers file of ssh-keygen; with --signer")
}

// Validate refuses one flag without the other.
func (s *SignatureFlags) Validate() error {
	if (s.Signer == "") != (s.allowed == "") {
		return errkind.Invalid.Errorf("--signer and --allowed-signers go together")
	}
	return nil
}

// Open reads a bundle, and checks its signature if the flags ask for one.
func (s *SignatureFlags) Open(ctx context.Context, dir string) (*bundle.Bundle, error) {
	b, err := bundle.Open(dir)
	if err != nil || s.Signer == "" {
		return b, err
	}
	return b, b.CheckSignature(ctx, s.allowed, s.Signer)
}

// WarnUnsigned warns about what a bundle without a checked signature does not protect against.
func (s *SignatureFlags) WarnUnsigned(env *Env) {
	if s.Signer == "" {
		env.Log.Warn("the bundle's signature was not checked: checksums detect corruption, " +
			"but not tampering; use --signer and --allowed-signers")
	}
}
