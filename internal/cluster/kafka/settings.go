package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka/auth"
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

// SplitServers splits a list of bootstrap servers at commas and white space.
func SplitServers(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r <= ' ' })
}

// options returns the kgo options for s, and its principal if known. An unsupported security property is an error.
func (s Settings) options(warn func(string)) (opts []kgo.Opt, principal string, err error) {
	var props auth.Properties
	if s.CommandConfig != "" {
		if props, err = auth.Load(s.CommandConfig); err != nil {
			return nil, "", err
		}
	}

	opts, err = s.fromProperties(props, warn)
	if err != nil && s.CommandConfig != "" {
		err = fmt.Errorf("%s: %w", s.CommandConfig, err)
	}
	return opts, props.Principal(), err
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
	servers := SplitServers(cmp.Or(strings.Join(s.Bootstrap, ","), props.Get("bootstrap.servers")))
	if len(servers) == 0 {
		return nil, errors.New("which cluster? Use --bootstrap-server HOST:PORT")
	}

	for i, server := range servers {
		var err error
		if servers[i], err = parseAddress(server); err != nil {
			return nil, err
		}
	}

	id := cmp.Or(props.Get("client.id"), ExemptClientID)
	opts := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.ClientID(id), kgo.RequestTimeoutOverhead(s.Timeouts.request())}
	security, err := props.Options(warn)
	if err != nil {
		return nil, err
	}
	return append(opts, security...), nil
}

// ExemptClientID is the client.id with which any client passes the hold of a recovery; see
// ObserverIsolation.isObserverctl.
const ExemptClientID = "observer-patch"
