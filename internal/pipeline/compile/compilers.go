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
	"strconv"
	"strings"
	"sync"
	"time"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/maven"
)

// limit ends a compiler that hangs; whole core takes two minutes on a busy machine, and much longer under emulation.
const limit = time.Hour

// JVMFlags are those of the JVM that compiles. The first compiler tier only: a compilation
// of a few files ends before the second pays for itself (half the processor time).
func JVMFlags() []string {
	return append(toolchain.CompilerFlags(), "-Xss4m", "-Xmx2g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-XX:-UsePerfData")
}

//go:embed Compilers.java
var program []byte

// Server is a JVM that runs javac and scalac, several at a time. A second run takes less than half as long as the first,
// which has loaded the compiler. The sources may be an attacker's: the JVM is confined to its directory, and nothing that it
// compiled is run.
type Server struct {
	jdk toolchain.JDK
	// dir has the program, jars for an unprivileged user, a directory for each unit, and out, which alone can be written.
	dir      string
	requests *os.File
	ended    chan struct{}
	result   toolchain.Result // when ended
	err      error            // when ended

	mu      sync.Mutex
	answers []chan string
}

// Start starts the compilers. scalac is the class path of the Scala compiler; it may be empty for Java units. Stop ends them.
func Start(ctx context.Context, jdk toolchain.JDK, scalac []maven.Artifact) (c *Server, err error) {
	dir, err := toolchain.MkdirTemp("observer-patch-compile-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	c = &Server{jdk: jdk, dir: dir, ended: make(chan struct{})}
	for _, name := range []string{"jars", "out"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "Compilers.java"), program, 0o644); err != nil {
		return nil, err
	}
	if err := readable(dir); err != nil {
		return nil, err
	}
	jars, err := c.paths(scalac)
	if err != nil {
		return nil, err
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	c.requests = requests
	go func() {
		defer close(c.ended)
		defer stdin.Close()
		c.result, c.err = toolchain.Run(ctx, toolchain.Command{
			Path: jdk.Tool("java"), Args: append(JVMFlags(), "-cp", classpath(jars), "Compilers.java"), Dir: dir, Stdin: stdin, Line: c.answer,
			Env: toolchain.CompilerEnv(), Timeout: limit, Keep: 16 << 20, Writable: filepath.Join(dir, "out"), Descendants: true,
		})
	}()
	return c, nil
}

// Stop ends the compilers, also those that are at work, and removes their files. It names the rights that this system could
// not take away from them.
func (c *Server) Stop() (unconfined []string, err error) {
	err = c.requests.Close()
	<-c.ended
	return c.result.Unconfined, errors.Join(err, c.err, os.RemoveAll(c.dir))
}

// run runs a compiler and returns what it printed, and whether it succeeded.
func (c *Server) run(ctx context.Context, compiler string, args []string) (printed string, succeeded bool, err error) {
	answer := make(chan string, 1)
	c.mu.Lock()
	request := append([]string{strconv.Itoa(len(c.answers)), compiler}, args...)
	c.answers = append(c.answers, answer)
	c.mu.Unlock()
	_, err = c.requests.WriteString(strings.Join(request, "\x00") + "\n")
	select {
	case text := <-answer:
		status, encoded, _ := strings.Cut(text, " ")
		out, err := base64.StdEncoding.DecodeString(encoded)
		return string(out), status == "true", err
	case <-ctx.Done():
		return "", false, ctx.Err()
	case <-c.ended:
		return "", false, cmp.Or(c.err, err, errors.New("the JVM ended early"))
	}
}

// answer hands a line of the JVM to the run that waits for it.
func (c *Server) answer(line string) {
	number, text, _ := strings.Cut(line, " ")
	c.mu.Lock()
	defer c.mu.Unlock()
	if n, err := strconv.Atoi(number); err == nil && n >= 0 && n < len(c.answers) {
		select {
		case c.answers[n] <- text:
		default: // a second answer
		}
	}
}

// paths returns where the compilers find jars. When root builds, they run as another user, who may not be able to enter the
// cache: the jars are linked into the JVM's directory.
func (c *Server) paths(jars []maven.Artifact) ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	paths := make([]string, len(jars))
	for i, l := range jars {
		paths[i] = l.Path
		if os.Geteuid() == 0 {
			paths[i] = filepath.Join(c.dir, "jars", l.SHA256+"-"+filepath.Base(l.Path))
			if err := toolchain.LinkOrCopy(l.Path, paths[i]); err != nil {
				return nil, fmt.Errorf("%s: %w", l.Path, err)
			}
		}
	}
	return paths, nil
}
