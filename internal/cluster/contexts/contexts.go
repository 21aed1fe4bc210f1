// Package contexts saves the connection settings of clusters under names, as kubectl does.
package contexts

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
	"github.com/samber/lo"
	"golang.org/x/text/encoding"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/auth"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Context holds the saved connection settings of a cluster.
type Context struct {
	// Bootstrap is a comma-separated list of HOST:PORT.
	Bootstrap     string `yaml:"bootstrap-server"`
	CommandConfig string `yaml:"command-config,omitempty"`
	ClusterID     string `yaml:"cluster-id,omitempty"`
}

// File is the content of the YAML file at [Path].
type File struct {
	// Current is the name of the context that applies by default.
	Current  string             `yaml:"current"`
	Contexts map[string]Context `yaml:"contexts"`
}

// Environment variables that select the context and the contexts file.
const (
	ContextVariable = "OBSERVER_PATCH_CONTEXT"
	ConfigVariable  = "OBSERVER_PATCH_CONFIG"
)

// Path returns $OBSERVER_PATCH_CONFIG, or observer-patch/config.yaml in the user's configuration directory. The
// file need not exist.
func Path() (string, error) {
	if path := os.Getenv(ConfigVariable); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("%w; set %s", err, ConfigVariable)
	}
	return filepath.Join(dir, "observer-patch", "config.yaml"), nil
}

const maxFileBytes = 1 << 20

// Read parses a contexts file. A missing file is empty; unknown fields are errors.
func Read(path string) (*File, error) {
	text, err := textutil.ReadFile(path, maxFileBytes, encoding.Nop)
	if errors.Is(err, os.ErrNotExist) {
		return &File{}, nil
	}
	if err != nil {
		return nil, err
	}

	var c File
	if err := textutil.DecodeYAML(text, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &c, nil
}

// Names returns the names of the contexts, sorted.
func (c *File) Names() []string { return slices.Sorted(maps.Keys(c.Contexts)) }

// Add adds or replaces a context. Only the first context becomes current, so that saving one cluster never redirects
// the commands that are meant for another.
func (c *File) Add(name string, context Context) {
	if len(c.Contexts) == 0 {
		c.Contexts = map[string]Context{}
		c.Current = name
	}
	c.Contexts[name] = context
}

// Use makes a context current. It fails if the context does not exist.
func (c *File) Use(name string) error {
	if err := c.checkExists(name); err != nil {
		return err
	}

	c.Current = name
	return nil
}

// Delete removes a context, or fails if it does not exist. After the current context is deleted, no context is current.
func (c *File) Delete(name string) error {
	if err := c.checkExists(name); err != nil {
		return err
	}

	delete(c.Contexts, name)
	if c.Current == name {
		c.Current = ""
	}
	return nil
}

func (c *File) checkExists(name string) error {
	if _, found := c.Contexts[name]; !found {
		return errkind.Invalid.Errorf("there is no context %q; 'observerctl context list' shows the saved ones", name)
	}
	return nil
}

// Write replaces a contexts file atomically, with mode 0600.
func (c *File) Write(path string) error {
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
func Resolve(flags kafka.Settings) (kafka.Settings, error) {
	named := cmp.Or(flags.Context, os.Getenv(ContextVariable))
	if named == "" && (len(flags.Bootstrap) > 0 || setsBootstrap(flags.CommandConfig)) {
		return flags, nil
	}

	path, err := Path()
	if err != nil {
		return flags, fmt.Errorf("%w; use --bootstrap-server", err)
	}

	c, err := Read(path)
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
		s.Bootstrap = kafka.SplitServers(context.Bootstrap)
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

// setsBootstrap reports whether a client.properties sets bootstrap.servers. [kafka.Connect] reports errors in the file.
func setsBootstrap(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // do not consume a pipe that Connect must read
		return false
	}
	props, err := auth.Load(path)
	return err == nil && props.Get("bootstrap.servers") != ""
}

// New returns a context with the given bootstrap servers, which may outlive the brokers' addresses, followed by the
// addresses of all live brokers.
func New(s *kafka.Snapshot, given kafka.Settings) (saved Context, err error) {
	brokers := kafka.SplitServers(strings.Join(given.Bootstrap, ","))
	for _, b := range s.Brokers {
		if b.Alive {
			brokers = append(brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}

	saved = Context{Bootstrap: strings.Join(lo.Uniq(brokers), ","), ClusterID: s.ClusterID}
	if given.CommandConfig != "" {
		saved.CommandConfig, err = filepath.Abs(given.CommandConfig)
	}
	return saved, err
}
