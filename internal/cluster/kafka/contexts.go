package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/google/renameio/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka/auth"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Settings describe which cluster to connect to, and how.
type Settings struct {
	// Bootstrap lists the bootstrap servers as HOST:PORT.
	Bootstrap []string
	// CommandConfig is the path of a client.properties; empty for none.
	CommandConfig string
	// Context is the name of the context that the settings come from; empty when they come from flags.
	Context string
	// Assumed is set if several contexts exist, and the current context was used because the user did not specify any.
	Assumed bool
	// ClusterID is the expected cluster ID; empty to accept any.
	ClusterID string
	Timeouts  Timeouts
}

// Context holds the saved connection settings of a cluster.
type Context struct {
	// Bootstrap is a comma-separated list of HOST:PORT.
	Bootstrap     string `yaml:"bootstrap-server"`
	CommandConfig string `yaml:"command-config,omitempty"`
	ClusterID     string `yaml:"cluster-id,omitempty"`
}

// Contexts is the content of the YAML file at [ContextsFile].
type Contexts struct {
	// Current is the name of the context that applies by default.
	Current  string             `yaml:"current"`
	Contexts map[string]Context `yaml:"contexts"`
}

// Environment variables that select the context and the contexts file.
const (
	ContextVariable = "OBSERVER_PATCH_CONTEXT"
	ConfigVariable  = "OBSERVER_PATCH_CONFIG"
)

// ContextsFile returns $OBSERVER_PATCH_CONFIG, or observer-patch/config.yaml in the user's configuration directory. The
// file need not exist.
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

// ReadContexts parses a contexts file. A missing file is empty; unknown fields are errors.
func ReadContexts(path string) (*Contexts, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return &Contexts{}, nil
	}
	if err != nil {
		return nil, err
	}

	var c Contexts
	if err := textutil.DecodeYAML(text, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &c, nil
}

// Names returns the names of the contexts, sorted.
func (c *Contexts) Names() []string { return slices.Sorted(maps.Keys(c.Contexts)) }

// Add adds or replaces a context. Only the first context becomes current, so that saving one cluster never redirects
// the commands that are meant for another.
func (c *Contexts) Add(name string, context Context) {
	if len(c.Contexts) == 0 {
		c.Contexts = map[string]Context{}
		c.Current = name
	}
	c.Contexts[name] = context
}

// Use makes a context current. It fails if the context does not exist.
func (c *Contexts) Use(name string) error {
	if err := c.checkExists(name); err != nil {
		return err
	}

	c.Current = name
	return nil
}

// Delete removes a context, or fails if it does not exist. After the current context is deleted, no context is current.
func (c *Contexts) Delete(name string) error {
	if err := c.checkExists(name); err != nil {
		return err
	}

	delete(c.Contexts, name)
	if c.Current == name {
		c.Current = ""
	}
	return nil
}

func (c *Contexts) checkExists(name string) error {
	if _, found := c.Contexts[name]; !found {
		return errkind.Invalid.Errorf("there is no context %q; 'observerctl context list' shows the saved ones", name)
	}
	return nil
}

// Write replaces a contexts file atomically, with mode 0600.
func (c *Contexts) Write(path string) error {
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return renameio.WriteFile(path, text, 0o600)
}

// Resolve fills unset fields from a context: flags.Context, else $OBSERVER_PATCH_CONTEXT, else the current one.
// Explicit bootstrap servers, also those in flags.CommandConfig, take precedence over the current context and never
// inherit its credentials. It fails if the context does not exist or no cluster is selected.
func Resolve(flags Settings) (Settings, error) {
	named := cmp.Or(flags.Context, os.Getenv(ContextVariable))
	if named == "" && (len(flags.Bootstrap) > 0 || setsBootstrap(flags.CommandConfig)) {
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
	create := fmt.Sprintf("create it with 'observerctl context add %s --bootstrap-server HOST:PORT'",
		cmp.Or(name, "NAME"))
	if flags.Context == "" && named != "" {
		create = "unset " + ContextVariable + ", and then " + create
	}
	switch {
	case name == "" && flags.CommandConfig != "":
		return flags, nil
	case name == "" && len(c.Contexts) > 0:
		return flags, errors.New("which cluster? No context is current; use --context, or 'observerctl context use NAME'")
	case name == "":
		return flags, errors.New("which cluster? Use --bootstrap-server HOST:PORT")
	case len(c.Contexts) == 0:
		return flags, fmt.Errorf("no context %q: %s does not exist or is empty; %s, or use --bootstrap-server",
			name, path, create)
	case !found:
		return flags, fmt.Errorf("no context %q in %s, which has %s; %s",
			name, path, strings.Join(c.Names(), ", "), create)
	}

	s := flags
	s.Context = name
	s.Assumed = named == "" && len(c.Contexts) > 1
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

// setsBootstrap reports whether a client.properties sets bootstrap.servers. [Connect] reports errors in the file.
func setsBootstrap(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // do not consume a pipe that Connect must read
		return false
	}
	props, err := auth.Load(path)
	return err == nil && props.Get("bootstrap.servers") != ""
}

func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r <= ' ' })
}

// options returns the kgo options for s. An unsupported security property is an error.
func (s Settings) options(warn func(string)) ([]kgo.Opt, error) {
	var props auth.Properties
	if s.CommandConfig != "" {
		var err error
		if props, err = auth.Load(s.CommandConfig); err != nil {
			return nil, err
		}
	}

	opts, err := s.fromProperties(props, warn)
	if err != nil && s.CommandConfig != "" {
		err = fmt.Errorf("%s: %w", s.CommandConfig, err)
	}
	return opts, err
}

// listenerName matches the prefix of an address such as SASL_SSL://kafka:9092. As in Java, it has no effect.
var listenerName = regexp.MustCompile(`^[\w%.-]*://`)

// parseAddress converts [LISTENER://]HOST:PORT to HOST:PORT. The brackets of an IPv6 address are optional.
func parseAddress(server string) (string, error) {
	host := listenerName.ReplaceAllString(server, "")
	port := ""
	if i := strings.LastIndex(host, ":"); i >= 0 {
		port = host[i+1:]
		host = strings.Trim(host[:i], "[]")
	}
	if strings.ContainsAny(server, "@=") || auth.Redact(server) != server {
		return "", errors.New("bootstrap server: expected HOST:PORT, without credentials or a trailing backslash")
	}

	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", fmt.Errorf("bootstrap server %q: expected HOST:PORT, for example %s:9092", server, host)
	}
	return net.JoinHostPort(cmp.Or(host, "localhost"), port), nil
}

func (s Settings) fromProperties(props auth.Properties, warn func(string)) ([]kgo.Opt, error) {
	servers := splitList(cmp.Or(strings.Join(s.Bootstrap, ","), props.Get("bootstrap.servers")))
	if len(servers) == 0 {
		return nil, errors.New("which cluster? Use --bootstrap-server HOST:PORT")
	}

	for i, server := range servers {
		var err error
		if servers[i], err = parseAddress(server); err != nil {
			return nil, err
		}
	}

	id := cmp.Or(props.Get("client.id"), "observer-patch")
	opts := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.ClientID(id), kgo.RequestTimeoutOverhead(s.Timeouts.request())}
	security, err := props.Options(warn)
	if err != nil {
		return nil, err
	}
	return append(opts, security...), nil
}

// NewContext returns a context with the addresses of all live brokers. commandConfig is a path, or empty.
func NewContext(s *Snapshot, commandConfig string) (saved Context, err error) {
	var brokers []string
	for _, b := range s.Brokers {
		if b.Alive {
			brokers = append(brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}

	saved = Context{Bootstrap: strings.Join(brokers, ","), ClusterID: s.ClusterID}
	if commandConfig != "" {
		saved.CommandConfig, err = filepath.Abs(commandConfig)
	}
	return saved, err
}
