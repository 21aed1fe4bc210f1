package recipe

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/outdir"
)

// Tags lists the names under which an image is pushed. A recipe may give a single one without a list.
type Tags []string

// name returns the image's reference, which is the first tag, or else a local name tagged with the Kafka version.
func (i Image) name(version string) string {
	if len(i.Push) > 0 {
		return i.Push[0]
	}
	return "localhost/kafka-observer:" + version
}

// SetPush replaces the recipe's tags with the values of --push.
func (i *Image) SetPush(tags []string) error {
	for _, tag := range tags {
		if err := i.Registry().CheckDestination(tag); err != nil {
			return err
		}
	}
	i.Push = lo.Uniq(tags)
	return nil
}

// checkDigestFile refuses a value of --digest-file that cannot be written, or that is one of the other files.
func checkDigestFile(file, bundleDir string, others ...string) error {
	if file == "" {
		return nil
	}
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		return errkind.Invalid.Errorf("--digest-file %s is a directory; expected a file", file)
	}
	return cmp.Or(checkOutsideBundle(bundleDir, file), checkNoInput(file, others...), outdir.CheckFile(file),
		outdir.CheckWritable(file))
}

// writeDigestFile writes the digest of an image to the file of --digest-file, if there is one.
func writeDigestFile(file, digest string) error {
	if file == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return outdir.WriteFile(file, []byte(digest+"\n"))
}
