package login

import (
	"bufio"
	_ "embed"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/javaconf"
)

var (
	parserSeed   = flag.Uint64("seed", 1, "seed of the random properties and JAAS configurations")
	parserInputs = flag.Int("inputs", 5000, "number of random inputs for each parser")

	//go:embed testdata/Oracle.java
	oracleSource string
)

// oracle is a JVM that runs Kafka's Java client (testdata/Oracle.java). The tests use its responses as expected
// results.
type oracle struct {
	in  io.Writer
	out *bufio.Reader
}

func startOracle(t *testing.T, javaOptions []string) oracle {
	writeFile(t, "Oracle.java", oracleSource)
	cmd := exec.CommandContext(t.Context(), "java", append(javaOptions, "Oracle.java")...)
	var log strings.Builder
	cmd.Stderr = &log
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("oracle: %.2000s", log.String())
		}
	})
	return oracle{in, bufio.NewReader(out)}
}

// ask returns the result of a request, or Java's exception.
func (o oracle) ask(t *testing.T, request ...string) (map[string]string, error) {
	t.Helper()
	var encoded, response []string
	for _, field := range request {
		encoded = append(encoded, base64.StdEncoding.EncodeToString([]byte(field)))
	}
	fmt.Fprintln(o.in, strings.Join(encoded, ","))
	line, err := o.out.ReadString('\n')
	require.NoError(t, err)
	for field := range strings.SplitSeq(line, ",") {
		decoded, err := base64.StdEncoding.DecodeString(field)
		require.NoError(t, err, line)
		response = append(response, string(decoded))
	}
	if response[0] != "" {
		return nil, errors.New(response[0])
	}
	result := map[string]string{}
	for pair := range slices.Chunk(response[1:], 2) {
		result[pair[0]] = pair[1]
	}
	return result, nil
}

// compareParser inserts random fragments into a valid text, at its ends and at the positions marked with "|". Java and
// parse must agree on whether the result is valid, and on every value.
func (o oracle) compareParser(t *testing.T, kind, valid string, parse func(string) (map[string]string, error)) {
	fragments := append(strings.Split(" \t\f\v\r\n\\=:#!;\"'/*-._$07anu{é\u0085\u00a0€", ""),
		"\r\n", "\\\n", "\\\r\n", `\\`, `\u00e9`, `\u`, `\101`, `\477`, "/*", "*/", "//", "/* c */", " k=v ", "😀")
	random := rand.New(rand.NewPCG(*parserSeed, 0))
	accepted := 0
	for range *parserInputs {
		parts := strings.Split(valid, "|")
		for range random.IntN(12) {
			parts = slices.Insert(parts, random.IntN(len(parts)+1), fragments[random.IntN(len(fragments))])
		}
		text := strings.Join(parts, "")
		want, javaErr := o.ask(t, kind, text)
		got, err := parse(text)
		require.Equal(t, want, got, "%q\nJava: %v\nGo: %v", text, javaErr, err)
		if err == nil {
			accepted++
		} else {
			require.NotContains(t, err.Error(), secret)
		}
	}
	require.Greater(t, accepted, *parserInputs/10)
	require.Less(t, accepted, *parserInputs)
}

func (o oracle) compareParsers(t *testing.T) {
	o.compareParser(t, "properties", "a|=|"+secret+"|\n|b| |x\\ud83d\\ude00", javaconf.ParseProperties)
	o.compareParser(t, "jaas", `m| Required |a|=|"|`+secret+`|x|y|"| |b=c|;`,
		func(text string) (map[string]string, error) {
			module, err := javaconf.ParseJAAS(text)
			if err == nil {
				module.Options["(class)"] = module.Class
			}
			return module.Options, err
		})
}
