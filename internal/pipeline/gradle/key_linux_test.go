package gradle

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/test/framework/tier"
)

const privateKey = "the private key"

// hostileCompiler returns a compiler whose build script tries to print the signing key and to write to the cache, and
// the path of the key. The files are readable and writable by everyone, so only the sandbox can stop the script.
func hostileCompiler(t *testing.T) (*Compiler, string) {
	t.Helper()
	tier.Landlock(t)
	dir, err := toolchain.MkdirTemp("hostile-")
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o777))

	key := filepath.Join(dir, "key")
	for name, text := range map[string]string{key: privateKey, key + ".pub": "the public key"} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o666))
		require.NoError(t, os.Chmod(name, 0o666))
	}
	require.NoError(t, os.Symlink("key", key+".link"))

	c := newCompiler(t, treeWithWrapper("8.10.2", `PATH=/usr/bin:/bin
key='`+key+`'
ln "$key" linked
mv "$key" moved
cat "$key" "$key.pub" "$key.link" "/proc/self/root$key" linked moved
touch "$key.record"
true`))
	c.CacheDir = dir
	return c, key
}

func TestBuildScriptCannotReadTheKey(t *testing.T) {
	c, key := hostileCompiler(t)
	output := func(signingKey string) string {
		c.SigningKey = signingKey
		c.LogFile = filepath.Join(t.TempDir(), "log")
		_, err := c.Compile(t.Context(), onJDK21)
		require.NoError(t, err)
		log, err := os.ReadFile(c.LogFile)
		require.NoError(t, err)
		return string(log)
	}
	require.Contains(t, output(""), privateKey, "the attack works on a file that is not hidden")

	t.Chdir(filepath.Dir(key))
	for _, name := range []string{key, "key", "key.link", "key.pub"} {
		printed := output(name)
		assert.NotContains(t, printed, privateKey, name)
		assert.Contains(t, printed, "the public key", "other files stay readable")
	}
	assert.NoFileExists(t, key+".record")
}

func TestKeyThatCannotBeHiddenIsRefused(t *testing.T) {
	exposures := map[string]func(t *testing.T, c *Compiler){
		"a hard link": func(t *testing.T, c *Compiler) {
			require.NoError(t, os.Link(c.SigningKey, filepath.Join(t.TempDir(), "other")))
		},
		"in the source tree": func(_ *testing.T, c *Compiler) {
			c.Tree.FS.(fstest.MapFS)["keys/key"] = &fstest.MapFile{Data: []byte(privateKey), Mode: 0o600}
		},
		"an inherited descriptor": func(t *testing.T, c *Compiler) {
			fd, err := syscall.Open(c.SigningKey, syscall.O_RDONLY, 0)
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, syscall.Close(fd)) })
		},
	}
	for name, expose := range exposures {
		t.Run(name, func(t *testing.T) {
			c, key := hostileCompiler(t)
			c.SigningKey = key
			c.LogFile = filepath.Join(t.TempDir(), "log")
			expose(t, c)

			_, err := c.Compile(t.Context(), onJDK21)
			assert.Equal(t, errkind.Refused, errkind.Of(err), err)
			assert.NoFileExists(t, c.LogFile, "the script has not run")
		})
	}
}
