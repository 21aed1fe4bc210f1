package cli

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// signatureFlags are the flags that ask for a signed bundle.
type signatureFlags struct {
	signer, allowed string
}

func (s *signatureFlags) flags(f *pflag.FlagSet) {
	f.StringVar(&s.signer, "signer", "", "who must have signed the bundle, as the allowed signers file names them")
	f.StringVar(&s.allowed, "allowed-signers", "", "allowed signers file of ssh-keygen; with --signer")
}

// complete refuses one flag without the other.
func (s *signatureFlags) complete() error {
	if (s.signer == "") != (s.allowed == "") {
		return errkind.Invalid.Errorf("--signer and --allowed-signers go together")
	}
	return nil
}

// open reads a bundle, and checks its signature if the flags ask for one.
func (s *signatureFlags) open(ctx context.Context, dir string) (*bundle.Bundle, error) {
	b, err := bundle.Open(dir)
	if err != nil || s.signer == "" {
		return b, err
	}
	return b, b.CheckSignature(ctx, s.allowed, s.signer)
}

// warnUnsigned warns about what a bundle without a checked signature does not protect against.
func (s *signatureFlags) warnUnsigned(env *Env) {
	if s.signer == "" {
		env.Log.Warn("the bundle's signature was not checked: this finds damaged files, but not files that somebody " +
			"changed on purpose; use --signer and --allowed-signers")
	}
}
