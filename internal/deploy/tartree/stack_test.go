package tartree_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/tier"
)

var limits = tartree.Reader{MaxContent: 1 << 20, MaxHeaders: 1 << 20}

// pack builds image layers from a description. "|" separates layers, lowest first, and spaces separate entries. An
// entry is "dir/", "file:content", "symlink->target", "hardlink=>target" or "device!". As in OCI images, the whiteout
// ".wh.NAME" deletes NAME, and the opaque whiteout ".wh..wh..opq" hides a directory's contents in lower layers.
func pack(t *testing.T, description string) (layers [][]byte) {
	for layer := range strings.SplitSeq(description, "|") {
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		for entry := range strings.FieldsSeq(layer) {
			name, content, _ := strings.Cut(entry, ":")
			h := &tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}
			for mark, kind := range map[string]byte{"->": tar.TypeSymlink, "=>": tar.TypeLink, "!": tar.TypeChar} {
				if strings.Contains(entry, mark) {
					h.Name, h.Linkname, _ = strings.Cut(entry, mark)
					h.Typeflag = kind
				}
			}

			require.NoError(t, w.WriteHeader(h))
			_, err := io.WriteString(w, content)
			require.NoError(t, err)
		}
		require.NoError(t, w.Close())
		layers = append(layers, out.Bytes())
	}
	return layers
}

func apply(t *testing.T, layers ...[]byte) (*tartree.Stack, error) {
	stack, err := tartree.NewStack(t.TempDir(), limits)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, stack.Close()) })

	for _, layer := range layers {
		if err := stack.Apply(t.Context(), bytes.NewReader(layer)); err != nil {
			return nil, err
		}
	}
	return stack, nil
}

func read(t *testing.T, stack *tartree.Stack, name string) string {
	require.Contains(t, stack.Tree, name)
	content, err := io.ReadAll(stack.Open(name))
	require.NoError(t, err)
	return string(content)
}

// list describes the files and links of a stack in the notation of pack.
func list(t *testing.T, stack *tartree.Stack) (entries []string) {
	for name, h := range stack.Tree {
		switch h.Typeflag {
		case tar.TypeReg:
			entries = append(entries, name+":"+read(t, stack, name))
		case tar.TypeSymlink:
			entries = append(entries, name+"->"+h.Linkname)
		}
	}
	return entries
}

func TestValidLayers(t *testing.T) {
	for name, test := range map[string]struct{ layers, want string }{
		"a merged /usr":                 {"./ ./bin->usr/bin ./usr/bin/a:1 | usr/bin/a:2", "bin->usr/bin usr/bin/a:2"},
		"absolute names":                {"/a/ /a/b:1 /a/ /dev/null! | dev/null!", "a/b:1"},
		"a hard link keeps its content": {"a:1 b=>./a | a:2", "a:2 b:1"},
		"an opaque directory":           {"a/b/c:1 | a/ a/.rc:2 a/.wh..wh..opq a/d:3", "a/.rc:2 a/d:3"},
		"a deleted directory returns":   {"a/b:1 | .wh.a | a/c:2", "a/c:2"},
		"a link replaces a directory":   {"a/b:1 | a->c | a/ a/d:2", "a/d:2"},
	} {
		t.Run(name, func(t *testing.T) {
			stack, err := apply(t, pack(t, test.layers)...)
			require.NoError(t, err)
			require.ElementsMatch(t, strings.Fields(test.want), list(t, stack))
		})
	}
}

// Layers that container runtimes could unpack differently are refused. The error must mention the entry "culprit".
func TestAmbiguousLayers(t *testing.T) {
	for name, layers := range map[string]string{
		"two spellings of a file":       "a/culprit:1 /a/.//culprit:2",
		"a path with ..":                "a/../culprit:1",
		"a file below a link":           "a->b a/culprit:1",
		"a file below a lower link":     "b/ a->b | a/culprit:1",
		"a whiteout below a lower link": "b/culprit:1 a->b | a/.wh.culprit",
		"a link after its files":        "culprit/a:1 culprit->b",
		"written, then deleted":         "culprit:1 .wh.culprit",
		"deleted, then written":         "culprit/a:1 | .wh.culprit culprit/",
		"a late opaque whiteout":        "a/culprit/b:1 a/.wh..wh..opq",
		"a whiteout of the directory":   "culprit/a:1 | culprit/.wh..",
		"a hard link through a link":    "b/c:1 a->b culprit=>a/c",
		"a device over a file":          "culprit:1 | culprit!",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := apply(t, pack(t, layers)...)
			require.ErrorContains(t, err, "culprit")
			require.Equal(t, errkind.Refused, errkind.Of(err))
		})
	}
}

func TestAmbiguousHeaders(t *testing.T) {
	encode := func(h tar.Header) []byte {
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		require.NoError(t, w.WriteHeader(&h))
		require.NoError(t, w.Flush())
		return out.Bytes()
	}
	long := strings.Repeat("a", 200)
	paxName := encode(tar.Header{Name: long, Format: tar.FormatPAX})[:1024]

	prefixed := encode(tar.Header{Name: long[:99] + "/file", Format: tar.FormatUSTAR})
	// Change the ustar version from "00" to "/1", which keeps the checksum valid. Of the tar readers, only GNU tar then
	// still uses the prefix field of the name.
	copy(prefixed[263:], "/1")

	rename := map[string]string{"path": "a"}
	opaque := map[string]string{"SCHILY.xattr.trusted.overlay.opaque": "y"}
	for name, archive := range map[string][]byte{
		"a PAX and a GNU name": slices.Concat(paxName, encode(tar.Header{Name: long + "b", Format: tar.FormatGNU})),
		"a doubtful prefix":    prefixed,
		"a global name":        encode(tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: rename}),
		"a link with content":  encode(tar.Header{Typeflag: tar.TypeSymlink, Name: "a", Size: 512}),
		"a hint to overlayfs":  encode(tar.Header{Name: "a/", PAXRecords: opaque}),
	} {
		_, err := apply(t, archive)
		require.Equal(t, errkind.Refused, errkind.Of(err), "%s: %v", name, err)
	}
}

// In the path deep/../a, ".." is the parent of the link's target x/y, and not the parent of the link itself.
func TestResolveLeavesTheTargetOfALink(t *testing.T) {
	stack, err := apply(t, pack(t, "deep->x/y x/y/ x/a:altered a:genuine link->deep/../a")...)
	require.NoError(t, err)
	require.Equal(t, "x/a", stack.Tree.Resolve("link"))
}

// randomLayers generates layers from a small set of names, so that entries collide. Most entries follow their parent
// directories, as in real layers.
func randomLayers(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	var entries, files []string
	for range 2 + r.IntN(3) {
		for range 1 + r.IntN(3) {
			name := path.Join(pick("", "a", "b"), pick("", "a", "b"), pick("a", "b", "c"))
			if r.IntN(5) > 0 {
				for _, parent := range tartree.Parents(name) {
					entries = append(entries, parent+"/")
				}
			}

			spelled := pick("", "./", "/") + strings.ReplaceAll(name, "/", pick("/", "//", "/./"))
			dir, base := path.Split(spelled)
			switch n := r.IntN(40); {
			case n < 6:
				entries = append(entries, dir+".wh."+base)
			case n < 9:
				entries = append(entries, dir+".wh..wh..opq")
			case n < 17:
				entries = append(entries, spelled+"->"+pick("", "/", "../", "a/", "a/../", "c/../")+pick("a", "b", "c"))
			case n < 22 && len(files) > 0:
				entries = append(entries, spelled+"=>"+pick(files...))
			case n == 22:
				entries = append(entries, "a/../"+name)
			default:
				entries = append(entries, fmt.Sprint(spelled, ":", len(entries)))
				files = append(files, spelled)
			}
		}
		entries = append(entries, "|")
	}
	return strings.Join(entries, " ")
}

func TestStackAgreesWithUmoci(t *testing.T) {
	tier.Shard(t, "images")
	tier.Program(t, "umoci")

	const stacks = 2000
	accepted := 0
	for seed := range stacks {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			description := randomLayers(rand.New(rand.NewPCG(uint64(seed), 0)))
			layers := pack(t, description)
			stack, err := apply(t, layers...)
			if err != nil {
				require.Equal(t, errkind.Refused, errkind.Of(err), description)
				return
			}

			accepted++
			t.Log(description)
			requireSameFiles(t, stack, unpackWithUmoci(t, layers))
		})
	}

	t.Logf("accepted %d of %d stacks", accepted, stacks)
	require.Greater(t, accepted, stacks/4)
	require.Less(t, accepted, stacks)
}

func unpackWithUmoci(t *testing.T, layers [][]byte) string {
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	var added []v1.Layer
	for _, layer := range layers {
		added = append(added, static.NewLayer(layer, types.OCIUncompressedLayer))
	}
	img, err := mutate.AppendLayers(img, added...)
	require.NoError(t, err)

	dir, err := layout.Write(t.TempDir(), empty.Index)
	require.NoError(t, err)
	tag := layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": "latest"})
	require.NoError(t, dir.AppendImage(img, tag))

	root := filepath.Join(t.TempDir(), "root")
	umoci := exec.CommandContext(t.Context(), "umoci", "raw", "unpack", "--rootless", "--image", string(dir), root)
	out, err := umoci.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return root
}

func requireSameFiles(t *testing.T, stack *tartree.Stack, dir string) {
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()

	var want []string
	require.NoError(t, fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := root.ReadFile(name)
		if d.Type().IsRegular() {
			want = append(want, name+":"+string(content))
			return err
		}

		if err == nil {
			require.Equal(t, string(content), read(t, stack, stack.Tree.Resolve(name)), name)
		}
		target, err := root.Readlink(name)
		want = append(want, name+"->"+target)
		return err
	}))
	require.ElementsMatch(t, want, list(t, stack))
}
