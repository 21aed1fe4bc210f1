package recipe

import (
	"path/filepath"

	"observer-patch/internal/errkind"
)

// checkOutsideBundle refuses an output file inside the bundle, which is the directory with the patched jars and their
// checksums. Later commands would report the extra file as tampering.
func checkOutsideBundle(bundle, out string) error {
	relative, err := filepath.Rel(resolved(bundle), resolved(filepath.Dir(out)))
	if err == nil && filepath.IsLocal(relative) {
		return errkind.Invalid.Errorf(
			"the output %s is inside the bundle %s, which must hold only its own files; choose another directory", out, bundle)
	}
	return nil
}

// checkNoInput refuses an output file that would replace one of the inputs.
func checkNoInput(out string, inputs ...string) error {
	for _, input := range inputs {
		if resolved(input) == resolved(out) {
			return errkind.Invalid.Errorf("the output %s is the input %s; choose another file", out, input)
		}
	}
	return nil
}

// resolved returns the absolute path of dir with symbolic links resolved. dir need not exist.
func resolved(dir string) string {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		return target
	}
	if parent := filepath.Dir(dir); parent != dir {
		return filepath.Join(resolved(parent), filepath.Base(dir))
	}
	return dir
}
