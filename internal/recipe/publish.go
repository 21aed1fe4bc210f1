package recipe

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
	"golang.org/x/crypto/ssh"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/cache"
)

// checkKey loads the signing key and makes a trial signature, so that a missing ssh-keygen or an unusable key is
// reported before the build. It also refuses to push without a key if earlier releases were signed.
func (r *releaseRun) checkKey(ctx context.Context) (err error) {
	if r.KeyFile == "" && r.locked.Signed && !r.NoPush && !r.DryRun {
		return r.locked.file.at("signed", errkind.Invalid.Errorf(
			"earlier releases were signed; pass --sign KEY or --no-push, or delete this line to stop signing"))
	}
	if r.KeyFile == "" {
		return nil
	}

	if r.key, err = image.ReadKey(r.KeyFile); err != nil {
		return err
	}
	if err := bundle.CheckKey(ctx, r.KeyFile); err != nil {
		return err
	}

	public, err := ssh.NewPublicKey(&r.key.PublicKey)
	if err != nil {
		return err
	}
	return os.WriteFile(r.allowedSigners(), append([]byte(signer+" "), ssh.MarshalAuthorizedKey(public)...), 0o600)
}

// signer is the principal of the signing key in the SSH allowed_signers file.
const signer = "release"

func (r *releaseRun) allowedSigners() string { return filepath.Join(r.temp, "allowed_signers") }

// lacksSignature reports whether this run has a signing key, and the given file has no valid signature by that key.
func (r *releaseRun) lacksSignature(ctx context.Context, file string) bool {
	return r.KeyFile != "" && bundle.CheckFileSignature(ctx, file, r.allowedSigners(), signer) != nil
}

func (r *releaseRun) sign(ctx context.Context, file string) error {
	if r.KeyFile == "" {
		return nil
	}
	return bundle.SignFile(ctx, file, r.KeyFile)
}

// write writes the local outputs and the lock file. It runs before the push, so that every pushed image is recorded in
// a lock.
func (r *releaseRun) write(ctx context.Context) error {
	if err := r.writeJars(ctx); err != nil {
		return err
	}
	if err := r.writeArchive(ctx); err != nil {
		return r.Recipe.file.at("image.out", err)
	}
	if err := r.writeVEX(); err != nil {
		return err
	}
	if err := r.writeTarball(ctx); err != nil {
		return r.Recipe.file.at("tarball.out", err)
	}

	r.result.Lock = Output{Action: Unchanged, Location: r.Recipe.LockFile()}
	changed, err := r.next.write(r.Recipe.LockFile())
	if changed {
		r.result.Lock.Action = Written
	}
	return err
}

func (r *releaseRun) writeJars(ctx context.Context) error {
	jars := &r.result.Jars
	if jars.Action == Unchanged && r.lacksSignature(ctx, filepath.Join(jars.Location, bundle.SumsFile)) {
		jars.Action = Written
	}
	if jars.Action == Unchanged {
		return nil
	}
	return bundle.Write(ctx, jars.Location, r.jars.Files, r.KeyFile)
}

// archiveRecord returns the cache record for the image archive that is currently on disk. If the record is stored, this
// machine wrote that archive from the image with the given digest.
func (r *releaseRun) archiveRecord(digest string) (cache.Record, error) {
	want := r.Recipe.Image
	content, err := fileDigest(want.Out)
	return cache.Record{"archive", content, digest, want.name(r.Recipe.Kafka)}, err
}

// hasArchive reports whether the archive on disk contains the image in the lock, and is signed if required. It also
// returns true if the recipe has no image.out.
func (r *releaseRun) hasArchive(ctx context.Context) bool {
	file := r.Recipe.Image.Out
	if file == "" {
		return true
	}

	record, err := r.archiveRecord(r.locked.Image.Digest)
	return err == nil && record.IsStored() && !r.lacksSignature(ctx, file)
}

func (r *releaseRun) writeArchive(ctx context.Context) error {
	want := r.Recipe.Image
	if want == nil || want.Out == "" {
		return nil
	}
	r.result.Archive = Output{Action: Unchanged, Location: want.Out, Digest: r.next.Image.Digest}
	if r.image == nil {
		return nil
	}

	if err := prepareOutput(want.Out); err != nil {
		return err
	}
	if err := r.image.Write(ctx, want.Out, want.name(r.Recipe.Kafka)); err != nil {
		return err
	}
	r.result.Archive.Action = Written

	record, err := r.archiveRecord(r.image.Digest)
	if err != nil {
		return err
	}
	return errors.Join(record.Store(), r.sign(ctx, want.Out))
}

func (r *releaseRun) writeTarball(ctx context.Context) error {
	want := r.Recipe.Tarball
	if want == nil {
		return nil
	}
	r.result.Tarball = Output{Action: Unchanged, Location: want.Out, Digest: r.next.Tarball.Digest}
	built := r.result.BuiltTarball
	if built == nil {
		return nil
	}

	if err := prepareOutput(want.Out); err != nil {
		return err
	}
	// Write the checksum file before the tarball. If the run is interrupted between them, the next run finds the tarball
	// missing or outdated, and writes both files again.
	for _, suffix := range []string{archive.ChecksumSuffix, ""} {
		if err := copyFile(built.File+suffix, want.Out+suffix); err != nil {
			return err
		}
	}
	built.File = want.Out
	r.result.Tarball.Action = Written
	return r.sign(ctx, want.Out)
}

// prepareOutput creates the file's parent directory, and removes any old signature of the file.
func prepareOutput(file string) error {
	if err := os.Remove(file + bundle.SignatureSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.MkdirAll(filepath.Dir(file), 0o755)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()

	out, err := renameio.NewPendingFile(to, renameio.WithPermissions(0o644))
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		return errors.Join(err, out.Cleanup())
	}
	return errors.Join(out.CloseAtomicallyReplace(), out.Cleanup())
}

func (r *releaseRun) isPublished(ctx context.Context, tag, digest string) (bool, error) {
	published, err := r.Recipe.Image.Registry().IsPublished(ctx, tag, digest, r.key)
	return published, r.Recipe.file.at("image.push", err)
}

// push uploads and signs the image that this run has built, under each of its tags.
func (r *releaseRun) push(ctx context.Context) error {
	if r.pushes() {
		for _, tag := range r.Recipe.Image.Push {
			action, err := r.pushTag(ctx, tag)
			if err != nil {
				return err
			}
			r.result.Tags = append(r.result.Tags, Output{Action: action, Location: tag, Digest: r.next.Image.Digest})
		}
		r.result.Image = r.result.Tags[0]
	}
	return writeDigestFile(r.DigestFile, r.next.Image.Digest)
}

func (r *releaseRun) pushTag(ctx context.Context, tag string) (Action, error) {
	if r.image == nil {
		return Unchanged, nil
	}
	published, err := r.isPublished(ctx, tag, r.image.Digest)
	if err != nil {
		return "", err
	}

	// Push even if the image is already published, because the registry may lack a document that is attached to the image.
	// Existing content is not uploaded again.
	if _, err := r.image.Push(ctx, tag, r.Recipe.Image.Registry(), r.key); err != nil || published {
		return Unchanged, r.Recipe.file.at("image.push", err)
	}
	return Pushed, nil
}
