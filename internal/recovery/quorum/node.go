package quorum

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka/auth"
	"observer-patch/internal/errkind"
	"observer-patch/internal/javaconf"
	"observer-patch/internal/safefs"
)

// VotersKey lists the voters of a static quorum.
const VotersKey = "controller.quorum.voters"

const (
	identityName = "meta.properties"
	// smallFile bounds the size of the files that are read as a whole.
	smallFile = 16 << 20
)

// node is the configuration of the controller that becomes the only voter.
type node struct {
	id         int32
	configPath string
	config     auth.Properties
	isBroker   bool
	// dir is metadata.log.dir. dirs lists all log directories, with metadata.log.dir first.
	dir  string
	dirs []string
	// bound holds the addresses on which the controller listens, and advertised holds the addresses that it announces.
	// Both are in the order of controller.listener.names. An advertised host may be empty.
	bound      []Endpoint
	advertised []Endpoint
	// voters is controller.quorum.voters.
	voters []Member
}

// loadNode reads a controller's properties. All errors are [errkind.Invalid].
func loadNode(path string) (*node, error) {
	config, err := auth.LoadServer(path)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}
	n := &node{configPath: path, config: config}
	if err := n.parse(); err != nil {
		return nil, errkind.Invalid.Errorf("%s: %w", path, err)
	}
	return n, nil
}

func (n *node) parse() error {
	roles := n.config.List("process.roles")
	if !slices.Contains(roles, "controller") {
		return fmt.Errorf("process.roles is %q; specify the properties of a KRaft controller", strings.Join(roles, ","))
	}

	n.isBroker = slices.Contains(roles, "broker")
	var err error
	if n.id, err = parseID(cmp.Or(n.config.Get("node.id"), n.config.Get("broker.id"))); err != nil {
		return fmt.Errorf("node.id: %w", err)
	}

	dirs := slices.Concat(n.config.List("metadata.log.dir"), n.config.List("log.dirs"))
	if n.config.Get("log.dirs") == "" {
		dirs = append(dirs, n.config.List("log.dir")...)
	}
	if len(dirs) == 0 {
		return errors.New("neither metadata.log.dir nor log.dirs is set")
	}

	n.dirs = lo.Uniq(lo.Map(dirs, func(dir string, _ int) string { return filepath.Clean(dir) }))
	n.dir = n.dirs[0]
	for _, entry := range n.config.List(VotersKey) {
		id, address, _ := strings.Cut(entry, "@")
		voterID, idErr := parseID(id)
		endpoint, addressErr := parseEndpoint("", address)
		if err := cmp.Or(idErr, addressErr); err != nil {
			return fmt.Errorf("%s: %q is not ID@HOST:PORT: %w", VotersKey, auth.Redact(entry), err)
		}
		n.voters = append(n.voters, Member{ID: voterID, Endpoints: []Endpoint{endpoint}})
	}
	return n.parseListeners()
}

func (n *node) parseListeners() error {
	bound, boundErr := n.listeners("listeners")
	advertised, advertisedErr := n.listeners("advertised.listeners")
	if err := cmp.Or(boundErr, advertisedErr); err != nil {
		return err
	}

	for _, name := range n.config.List("controller.listener.names") {
		name = strings.ToUpper(name)
		endpoint, found := bound[name]
		if !found {
			return fmt.Errorf("%s is in controller.listener.names, but not in listeners", auth.Redact(name))
		}
		n.bound = append(n.bound, endpoint)
		n.advertised = append(n.advertised, cmp.Or(advertised[name], endpoint))
	}

	if len(n.bound) == 0 {
		return errors.New("controller.listener.names is not set")
	}
	return nil
}

// listeners parses the given property as a list of NAME://HOST:PORT, and returns the endpoints by listener name.
func (n *node) listeners(key string) (map[string]Endpoint, error) {
	endpoints := map[string]Endpoint{}
	for _, entry := range n.config.List(key) {
		name, address, _ := strings.Cut(entry, "://")
		endpoint, err := parseEndpoint(strings.ToUpper(name), address)
		if err != nil {
			return nil, fmt.Errorf("%s: %q is not NAME://HOST:PORT: %w", key, auth.Redact(entry), err)
		}
		endpoints[endpoint.Listener] = endpoint
	}
	return endpoints, nil
}

func parseEndpoint(listener, address string) (Endpoint, error) {
	colon := strings.LastIndex(address, ":")
	port, err := strconv.ParseUint(address[colon+1:], 10, 16)
	if colon < 0 || err != nil {
		return Endpoint{}, errors.New("expected a port")
	}
	return Endpoint{Listener: listener, Host: strings.Trim(address[:colon], "[]"), Port: uint16(port)}, nil
}

func parseID(text string) (int32, error) {
	id, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("expected a node ID, found %q", auth.Redact(text))
	}
	return int32(id), nil
}

// asVoter returns the node's ID and the endpoints at which other nodes reach it, given the voters of the lost quorum.
func (n *node) asVoter(voters []Member, dynamic bool) (Member, error) {
	former, wasVoter := lo.Find(voters, func(voter Member) bool { return voter.ID == n.id })
	if !dynamic {
		if !wasVoter {
			return Member{}, errkind.Invalid.Errorf("%s: the quorum is static, but %s lacks node %d; "+
				"brokers find only a controller with the ID and address of one of their voters", n.configPath, VotersKey, n.id)
		}
		return former, nil
	}

	voter := Member{ID: n.id}
	for _, endpoint := range n.advertised {
		if endpoint.Host == "" || net.ParseIP(endpoint.Host).IsUnspecified() {
			known, found := lo.Find(former.Endpoints, func(e Endpoint) bool { return e.Listener == endpoint.Listener })
			if !found {
				return Member{}, errkind.Invalid.Errorf("%s: listener %s has no host; add it to advertised.listeners",
					n.configPath, endpoint.Listener)
			}
			endpoint.Host = known.Host
		}
		voter.Endpoints = append(voter.Endpoints, endpoint)
	}
	return voter, nil
}

// FormatVoters returns a value for [VotersKey].
func FormatVoters(voters ...Member) string {
	entries := lo.Map(voters, func(voter Member, _ int) string {
		return fmt.Sprintf("%d@%s", voter.ID, voter.Endpoints[0].Address())
	})
	return strings.Join(entries, ",")
}

// identity is the content of meta.properties.
type identity struct {
	clusterID string
	nodeID    int32
	// directoryID is zero before Kafka 3.7.
	directoryID [16]byte
}

// readIdentity reads the meta.properties in dir. The error wraps [fs.ErrNotExist] if there is none.
func readIdentity(dir string) (identity, error) {
	path := filepath.Join(dir, identityName)
	content, err := safefs.ReadFollowing(path, smallFile)
	if err != nil {
		return identity{}, err
	}
	id, err := parseIdentity(content)
	if err != nil {
		return identity{}, errkind.Integrity.Errorf("%s does not belong to a KRaft node: %w", path, err)
	}
	return id, nil
}

func parseIdentity(content []byte) (identity, error) {
	values, err := javaconf.ReadProperties(content)
	if err != nil {
		return identity{}, err
	}

	id := identity{clusterID: values["cluster.id"]}
	if id.clusterID == "" {
		return identity{}, errors.New("cluster.id is missing")
	}
	if id.nodeID, err = parseID(values["node.id"]); err != nil {
		return identity{}, fmt.Errorf("node.id: %w", err)
	}

	if text, present := values["directory.id"]; present {
		decoded, err := base64.RawURLEncoding.DecodeString(text)
		if err != nil || len(decoded) != len(id.directoryID) {
			return identity{}, fmt.Errorf("directory.id %q is not a UUID", text)
		}
		id.directoryID = [16]byte(decoded)
	}
	return id, nil
}

func (id identity) encode() []byte {
	return fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
		id.clusterID, id.nodeID, base64.RawURLEncoding.EncodeToString(id.directoryID[:]))
}

// unformatted returns the log directories that have no meta.properties, and that the recovery must format. It refuses
// if such a directory contains a metadata log, because the log's cluster is unknown. It also refuses to format any
// directory of a node that is also a broker, because the broker would start without its partitions while it is still in
// their ISRs.
func (n *node) unformatted() (dirs []string, err error) {
	for _, dir := range n.dirs {
		_, err := os.Stat(filepath.Join(dir, identityName))
		if err == nil {
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if n.isBroker {
			return nil, errkind.Refused.Errorf("%s has no %s, so broker %d would start without its partitions; "+
				"mount its disk or, on a new host, set process.roles=controller", dir, identityName, n.id)
		}

		if _, err := os.Stat(filepath.Join(dir, LogName)); err == nil {
			return nil, errkind.Refused.Errorf("%s has no %s to identify the cluster of its %s; "+
				"move that directory away, and pass a copy that contains both with --from", dir, identityName, LogName)
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}
