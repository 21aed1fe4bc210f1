package source

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing/fstest"

	"observer-patch/internal/errkind"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage"
)

// GitSpec names one tag or one state of a branch of a repository.
type GitSpec struct {
	// URL is any URL or path that git can clone.
	URL string
	Tag string
	// Branch is taken instead of a tag. A branch moves, so Commit must be what it is at now,
	// whole, as ListRefs returns it.
	Branch string
	// Commit is the id that the tag must have, or its beginning; empty when it is not known.
	Commit string
	// Cache is the directory below which clones are kept.
	Cache string
	// Offline forbids to clone.
	Offline bool
	// Progress takes the server's lines; nil for silence.
	Progress io.Writer
}

// Git returns the tree of a tag. It is cloned once, shallow, with that tag and no other, into a
// temporary directory that is renamed when it is complete: a cancelled clone leaves nothing,
// and a complete one is used again. A commit other than the expected one is exit code 4.
func Git(ctx context.Context, s GitSpec) (*Tree, error) {
	name := sha256.Sum256([]byte(s.URL))
	ref, what := plumbing.NewTagReferenceName(s.Tag), "tag "+s.Tag
	key := filepath.Base(s.Tag)
	if s.Branch != "" {
		if len(s.Commit) != 40 {
			return nil, fmt.Errorf("branch %s of %s: expected its full commit id, found %q", s.Branch, Redacted(s.URL), s.Commit)
		}
		ref, what, key = plumbing.NewBranchReferenceName(s.Branch), "branch "+s.Branch, s.Commit
	}
	dir := filepath.Join(s.Cache, "git", hex.EncodeToString(name[:8])+"-"+key)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		if s.Offline {
			return nil, &UnreachableError{fmt.Sprintf("%s of %s is not in the cache, and --offline forbids to clone it", what, Redacted(s.URL))}
		}
		if err := clone(ctx, s, ref, dir); err != nil {
			return nil, fmt.Errorf("clone %s of %s: %w", what, Redacted(s.URL), err)
		}
	} else if err != nil {
		return nil, err
	}
	repo, err := openClone(dir)
	if err != nil {
		return nil, fmt.Errorf("cached clone %s: %w; remove the directory to clone again", dir, err)
	}
	hash, err := repo.ResolveRevision(plumbing.Revision(ref + "^{commit}"))
	if err != nil {
		return nil, fmt.Errorf("%s in the cached clone %s: %w; remove the directory to clone again", what, dir, err)
	}
	if !strings.HasPrefix(hash.String(), s.Commit) {
		if s.Branch != "" {
			return nil, errors.Join(fmt.Errorf("%s of %s moved to %s while it was fetched, expected %s; try again", what, Redacted(s.URL), hash, s.Commit), os.RemoveAll(dir))
		}
		err := fmt.Errorf("tag %s of %s is commit %s, expected %s; the tag was moved, or this is not upstream. "+
			"Name another repository with --git-url, or use --source maven", s.Tag, Redacted(s.URL), hash, s.Commit)
		return nil, errkind.Integrity.Wrap(errors.Join(err, os.RemoveAll(dir))) // the tag may be repaired later
	}
	commit, err := repo.CommitObject(*hash)
	if err != nil {
		return nil, fmt.Errorf("commit %s in %s: %w", hash, dir, err)
	}
	t := &Tree{Origin: "git " + Redacted(s.URL) + " " + s.Tag + s.Branch, Commit: hash.String()}
	if err := t.read(commit); err != nil {
		return nil, fmt.Errorf("read commit %s in %s: %w", hash, dir, err)
	}
	return t, nil
}

// openClone opens a clone in the cache. Whoever can write there can change a file and keep its id, so that every
// object is hashed when it is read: the id of the commit then stands for all files.
func openClone(dir string) (*git.Repository, error) {
	repo, err := git.PlainOpen(dir)
	if err != nil {
		return nil, err
	}
	return git.Open(hashing{repo.Storer}, nil)
}

// hashing is a storage that refuses objects whose content is not what their id stands for.
type hashing struct{ storage.Storer }

// EncodedObject returns an object whose content matches its id. One that does not match is exit code 4.
func (s hashing) EncodedObject(t plumbing.ObjectType, id plumbing.Hash) (plumbing.EncodedObject, error) {
	o, err := s.Storer.EncodedObject(t, id)
	if err != nil {
		return nil, err
	}
	r, err := o.Reader()
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	if found := plumbing.ComputeHash(o.Type(), text); found != id {
		return nil, errkind.Integrity.Errorf("git object %s was changed: its content is that of %s", id, found)
	}
	checked := &plumbing.MemoryObject{}
	checked.SetType(o.Type())
	_, err = checked.Write(text)
	return checked, err
}

func clone(ctx context.Context, s GitSpec, ref plumbing.ReferenceName, dir string) (err error) {
	s.URL = rewriteURL(ctx, s.URL)
	if err := awaitResponse(ctx, s.URL); err != nil {
		return err
	}
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(parent, ".clone-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	_, err = git.PlainCloneContext(ctx, tmp, true, &git.CloneOptions{
		URL: s.URL, ReferenceName: ref,
		SingleBranch: true, Depth: 1, Tags: git.NoTags, Progress: s.Progress,
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, git.NoMatchingRefSpecError{}) {
		return errors.New("that repository does not have it; if it is a copy, run 'git fetch --tags' there")
	}
	if odd := new(plumbing.UnexpectedError); errors.As(err, &odd) && errors.Is(odd.Err, plumbing.ErrReferenceNotFound) {
		return errors.New("that repository has a detached HEAD; check out a branch there, for example 'git checkout trunk'")
	}
	if err != nil {
		return classifyCloneError(err, s.URL)
	}
	if err := os.Rename(tmp, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// read reads the files of a commit.
func (t *Tree) read(commit *object.Commit) error {
	root, err := commit.Tree()
	if err != nil {
		return err
	}
	files := fstest.MapFS{}
	walk := object.NewTreeWalker(root, true, nil)
	defer walk.Close()
	for {
		name, e, err := walk.Next()
		if errors.Is(err, io.EOF) {
			t.FS = files
			_, t.HasBuild = files[gradleRoot]
			return nil
		}
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		switch e.Mode {
		case filemode.Dir:
			continue
		case filemode.Executable:
			mode = 0o755
		case filemode.Regular, filemode.Deprecated:
		default:
			t.Skipped = append(t.Skipped, name)
			continue
		}
		file, err := root.TreeEntryFile(&e)
		if err != nil {
			return err
		}
		text, err := file.Contents()
		if err != nil {
			return err
		}
		files[name] = &fstest.MapFile{Data: []byte(text), Mode: mode}
	}
}

// Redacted returns a URL without credentials. Over HTTP the user may be a token, and so may a query.
func Redacted(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return address // a path, or user@host:path, which has no password
	}
	u.RawQuery = ""
	if _, secret := u.User.Password(); secret || u.User != nil && strings.HasPrefix(u.Scheme, "http") {
		u.User = url.User("xxxxx")
	}
	return u.String()
}

// redactedError hides the credentials of a URL in the text of an error, as the HTTP client quotes URLs.
type redactedError struct {
	error
	url string
}

// Error returns the text without credentials.
func (e redactedError) Error() string {
	text := e.error.Error()
	u, err := url.Parse(e.url)
	if err != nil {
		return text
	}
	password, _ := u.User.Password()
	secrets := []string{u.User.String(), password, u.RawQuery}
	if strings.HasPrefix(u.Scheme, "http") {
		secrets = append(secrets, u.User.Username())
	}
	for _, secret := range secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "xxxxx")
		}
	}
	return text
}

// Unwrap returns the error itself.
func (e redactedError) Unwrap() error { return e.error }
