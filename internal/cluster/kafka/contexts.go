package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/google/renameio/v2"
	javaproperties "github.com/magiconair/properties"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/textutil"
)

// Settings describe which cluster to connect to, and how.
type Settings struct {
	// Bootstrap are HOST:PORT of some brokers.
	Bootstrap []string
	// CommandConfig is the path of a client.properties; empty for none.
	CommandConfig string
	// Context is the name of the context that the settings come from; empty when they come from flags.
	Context string
	// Assumed is whether nobody named the context, although there are several.
	Assumed bool
	// ClusterID is the cluster's id when the context was saved; empty when it is not known.
	ClusterID string
}

// Context is a named cluster in the file of contexts.
type Context struct {
	// Bootstrap are HOST:PORT of some brokers, separated by commas.
	Bootstrap     string `yaml:"bootstrap-server"`
	CommandConfig string `yaml:"command-config,omitempty"`
	ClusterID     string `yaml:"cluster-id,omitempty"`
}

// Contexts is the file of named clusters.
type Contexts struct {
	// Current is the name of the context that applies by default.
	Current  string             `yaml:"current"`
	Contexts map[string]Context `yaml:"contexts"`
}

// Environment variables of the commands that talk to a cluster.
const (
	ContextVariable = "OBSERVER_PATCH_CONTEXT"
	ConfigVariable  = "OBSERVER_PATCH_CONFIG"
)

// ContextsFile returns the path of the file of contexts, which need not exist.
func ContextsFile() (string, error) {
	if path := os.Getenv(ConfigVariable); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("%w; set %s", err, ConfigVariable)
	}
	return filepath.Join(dir, "observer-patch", "config.yaml"), nil
}

// ReadContexts reads the file of contexts. A missing file has none.
func ReadContexts(path string) (*Contexts, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return &Contexts{}, nil
	}
	if err != nil {
		return nil, err
	}
	var c Contexts
	if err := yaml.UnmarshalWithOptions(text, &c, yaml.Strict()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &c, nil
}

// SaveContext adds or replaces a context in the file, and makes it the current one.
func SaveContext(path, name string, context Context) error {
	c, err := ReadContexts(path)
	if err != nil {
		return err
	}
	if c.Contexts == nil {
		c.Contexts = map[string]Context{}
	}
	c.Contexts[name], c.Current = context, name
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return renameio.WriteFile(path, text, 0o600)
}

// Resolve completes the settings of the flags: from the named context, else from the one that the environment
// names, else from the current one. Named brokers do not mix with the settings of a context that nobody named.
func Resolve(flags Settings) (Settings, error) {
	named := cmp.Or(flags.Context, os.Getenv(ContextVariable))
	if named == "" && len(flags.Bootstrap) > 0 {
		return flags, nil
	}
	path, err := ContextsFile()
	if err != nil {
		return flags, fmt.Errorf("%w; use --bootstrap-server", err)
	}
	c, err := ReadContexts(path)
	if err != nil {
		return flags, err
	}
	name := cmp.Or(named, c.Current)
	context, found := c.Contexts[name]
	create := fmt.Sprintf("create it with 'observer-patch context %s --bootstrap-server HOST:PORT'", cmp.Or(name, "NAME"))
	switch {
	case name == "":
		return flags, errors.New("which cluster? Use --bootstrap-server HOST:PORT")
	case len(c.Contexts) == 0:
		return flags, fmt.Errorf("no context %q: %s does not exist or is empty; %s, or use --bootstrap-server", name, path, create)
	case !found:
		return flags, fmt.Errorf("no context %q in %s, which has %s; %s", name, path, strings.Join(slices.Sorted(maps.Keys(c.Contexts)), ", "), create)
	}
	s := flags
	s.Context, s.Assumed = name, named == "" && len(c.Contexts) > 1
	if len(s.Bootstrap) == 0 {
		s.Bootstrap = splitList(context.Bootstrap)
	}
	if s.CommandConfig == "" && context.CommandConfig != "" {
		s.CommandConfig = context.CommandConfig
		if !filepath.IsAbs(s.CommandConfig) {
			s.CommandConfig = filepath.Join(filepath.Dir(path), s.CommandConfig)
		}
	}
	s.ClusterID = context.ClusterID
	return s, nil
}

func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
}

// options returns the options of a client. A key that security depends on and that is not supported is an error.
func (s Settings) options(warn func(string)) ([]kgo.Opt, error) {
	p := newProperties(nil)
	if s.CommandConfig != "" {
		text, err := os.ReadFile(s.CommandConfig)
		if err != nil {
			return nil, err
		}
		loader := javaproperties.Loader{Encoding: javaproperties.ISO_8859_1, DisableExpansion: true}
		list, err := loader.LoadBytes(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.CommandConfig, err)
		}
		p = newProperties(list.Map())
	}
	opts, err := s.fromProperties(p, warn)
	if err != nil && s.CommandConfig != "" {
		err = fmt.Errorf("%s: %w", s.CommandConfig, err)
	}
	return opts, err
}

func (s Settings) fromProperties(p *properties, warn func(string)) ([]kgo.Opt, error) {
	servers := splitList(p.take("bootstrap.servers"))
	if len(s.Bootstrap) > 0 {
		servers = s.Bootstrap
	}
	if len(servers) == 0 {
		return nil, errors.New("which cluster? Use --bootstrap-server HOST:PORT")
	}
	for _, server := range servers {
		host, port, err := net.SplitHostPort(server)
		if err == nil {
			_, err = strconv.ParseUint(port, 10, 16)
		}
		if err != nil {
			return nil, fmt.Errorf("bootstrap server %q: expected HOST:PORT, for example %s:9092", server, cmp.Or(host, strings.Trim(server, ":")))
		}
	}
	id := cmp.Or(p.take("client.id"), "observer-patch")
	opts := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.ClientID(id), kgo.RequestTimeoutOverhead(requestTimeout)}
	safe, err := secure(p, warn)
	if err != nil {
		return nil, err
	}
	relevant := p.rest()
	for _, key := range relevant {
		if near, close := textutil.Nearest(key, slices.Sorted(maps.Keys(p.taken))); close {
			return nil, fmt.Errorf("unknown key %s; did you mean %s?", key, near)
		}
	}
	if len(relevant) > 0 {
		return nil, fmt.Errorf("%s: not supported, and security may depend on it; remove it, or use Kafka's own scripts", strings.Join(relevant, ", "))
	}
	return append(opts, safe...), nil
}
