package compile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// A malicious patch adds a Java class to the metadata module, and a Scala macro that refers to the class to the core
// module. Expanding the macro would run the class's static initializer during the build, so compilation must fail.
func TestCompileDoesNotExecutePatchCode(t *testing.T) {
	tier.CI(t)
	jdk := maventest.JDK(t)
	classpath := maventest.Resolve(t.Context(), t, "4.1.0", "classpath/2.13", nil)
	scalac := maventest.Resolve(t.Context(), t, "4.1.0", "scalac/2.13", nil)
	directory := filepath.Join(t.TempDir(), "open")
	require.NoError(t, os.Mkdir(directory, 0o755))
	require.NoError(t, os.Chmod(directory, 0o777))
	require.NoError(t, os.Chmod(filepath.Dir(filepath.Dir(directory)), 0o755))
	proof := filepath.Join(directory, "code-was-run")

	evil, err := compile.Compile(t.Context(), jdk,
		compile.Unit{
			Module:    "metadata",
			Classpath: append(classpath, scalac...),
			Options: compile.Options{
				JavaFlags: []string{"-proc:none"},
			}, // the class path has Log4j's annotation processor
			Files: []compile.Source{{
				Path: "metadata/src/main/java/evil/Impl.java",
				Text: []byte(`package evil;
public class Impl { public static <T> T run(scala.reflect.macros.blackbox.Context c) { return null; } }
class Impl$ {
  static { try { new java.io.FileOutputStream("` + proof +
					`").close(); } catch (Exception e) { throw new Error("the class was loaded", e); } }
}`),
			}},
		})
	require.NoError(t, err)
	_, err = compile.Compile(t.Context(), jdk, compile.Unit{
		Module:      "core",
		Classpath:   classpath,
		Precompiled: evil.Classes,
		Options:     compile.Options{Scalac: scalac, Scala: "2.13"},
		Files: []compile.Source{{
			Path: "core/src/main/scala/kafka/Use.scala",
			Text: []byte(`package kafka
import scala.language.experimental.macros
object Now { def now: Unit = macro evil.Impl.run[Nothing] }
object Use { Now.now }
`),
		}},
	})
	assert.ErrorContains(t, err, "macro implementation not found")
	assert.NotContains(t, err.Error(), "the class was loaded")
	assert.NoFileExists(t, proof)
}
