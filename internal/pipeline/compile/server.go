package compile

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/maven"
)

// serverTimeout stops a hung compiler. Compiling the core module takes two minutes on a busy machine, and much longer
// under emulation.
const serverTimeout = time.Hour

// JVMFlags returns the flags of the compiler JVM. Only the C1 JIT is enabled, which halves the CPU time of short
// compilations.
func JVMFlags() []string {
	return append(toolchain.CompilerFlags(), "-Xss4m", "-Xmx2g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-Xshare:auto", "-XX:-UsePerfData")
}

//go:embed Compilers.java
var serverSource []byte

//go:embed StableHashes.java
var stableHashesSource []byte

// Server is a JVM that runs javac and scalac on request. Reusing it more than halves the time of later
// compilations. It is safe for concurrent use.
//
// Sources are untrusted: the JVM is sandboxed, and never executes the classes that it compiles.
type Server struct {
	jdk toolchain.JDK
	// dir contains Compilers.java, the jars, and a subdirectory for each [Unit]. Its subdirectory "out" is the only place
	// where the JVM can write.
	dir      string
	requests *os.File
	exited   chan struct{}
	result   toolchain.Result // set once the JVM has exited
	err      error            // set once the JVM has exited

	mu        sync.Mutex
	responses []chan string
}

// Start starts a server. scalac is the class path of the Scala compiler, and may be empty for Java units. The
// caller must call [Server.Stop].
func Start(ctx context.Context, jdk toolchain.JDK, scalac []maven.Artifact) (s *Server, err error) {
	dir, err := toolchain.MkdirTemp("observer-patch-compile-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()

	s = &Server{jdk: jdk, dir: dir, exited: make(chan struct{})}
	for _, name := range []string{"jars", "out"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			return nil, err
		}
	}

	source := serverSource
	if len(scalac) > 0 {
		source = slices.Concat(source, stableHashesSource)
	}
	if err := os.WriteFile(filepath.Join(dir, "Compilers.java"), source, 0o644); err != nil {
		return nil, err
	}
	if err := makeReadable(dir); err != nil {
		return nil, err
	}

	jars, err := s.paths(scalac)
	if err != nil {
		return nil, err
	}

	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	s.requests = requests
	go func() {
		defer close(s.exited)
		defer stdin.Close()
		s.result, s.err = toolchain.Run(ctx, toolchain.Command{
			Path:        jdk.Tool("java"),
			Args:        append(JVMFlags(), "-cp", classpath(jars), "Compilers.java"),
			Dir:         dir,
			Stdin:       stdin,
			Line:        s.dispatch,
			Env:         toolchain.CompilerEnv(),
			Timeout:     serverTimeout,
			Keep:        16 << 20,
			Writable:    filepath.Join(dir, "out"),
			Descendants: true,
		})
	}()
	return s, nil
}

// Stop terminates the JVM, aborting running compilations, and removes its files. It returns the privileges that the
// sandbox could not drop.
func (s *Server) Stop() (unconfined []string, err error) {
	err = s.requests.Close()
	<-s.exited
	return s.result.Unconfined, errors.Join(err, s.err, os.RemoveAll(s.dir))
}

// run sends one request, and returns the compiler's output and whether it succeeded.
func (s *Server) run(ctx context.Context, compiler string, args []string) (output string, succeeded bool, err error) {
	response := make(chan string, 1)
	s.mu.Lock()
	request := append([]string{strconv.Itoa(len(s.responses)), compiler}, args...)
	s.responses = append(s.responses, response)
	s.mu.Unlock()
	_, err = s.requests.WriteString(strings.Join(request, "\x00") + "\n")
	select {
	case text := <-response:
		status, encoded, _ := strings.Cut(text, " ")
		out, err := base64.StdEncoding.DecodeString(encoded)
		return string(out), status == "true", err
	case <-ctx.Done():
		return "", false, ctx.Err()
	case <-s.exited:
		return "", false, cmp.Or(s.err, err, errors.New("the compiler JVM exited unexpectedly"))
	}
}

// dispatch delivers a response line to the pending request.
func (s *Server) dispatch(line string) {
	number, text, _ := strings.Cut(line, " ")
	s.mu.Lock()
	defer s.mu.Unlock()
	if n, err := strconv.Atoi(number); err == nil && n >= 0 && n < len(s.responses) {
		select {
		case s.responses[n] <- text:
		default: // duplicate response
		}
	}
}

// paths returns the jars' paths in the sandbox. When running as root, it links the jars into the server's directory,
// because the unprivileged sandbox user may not have access to the cache.
func (s *Server) paths(jars []maven.Artifact) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	paths := make([]string, len(jars))
	for i, jar := range jars {
		paths[i] = jar.Path
		if os.Geteuid() == 0 {
			paths[i] = filepath.Join(s.dir, "jars", jar.SHA256+"-"+filepath.Base(jar.Path))
			if err := toolchain.LinkOrCopy(jar.Path, paths[i]); err != nil {
				return nil, fmt.Errorf("%s: %w", jar.Path, err)
			}
		}
	}
	return paths, nil
}
