package localkafka

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/upstream/versions"
)

// properties returns the node's server properties.
func (c *Cluster) properties(n *Node) map[string]string {
	if n.role == roleZooKeeper {
		return map[string]string{
			"dataDir":            n.DataDir(),
			"clientPort":         fmt.Sprint(n.Port),
			"clientPortAddress":  n.Host,
			"maxClientCnxns":     "0",
			"admin.enableServer": "false",
		}
	}
	p := map[string]string{}
	if !c.Spec.KafkaDefaults {
		maps.Copy(p, Settings())
		maps.Copy(p, footprintProperties(c.Spec.Brokers))
	}
	p["log.dirs"] = strings.Join(n.LogDirs(), ",")
	if len(n.Disks) > 0 {
		p["metadata.log.dir"] = n.DataDir()
	}
	client := "PLAINTEXT://" + n.Addr()
	if n.IsBroker() {
		p["broker.rack"] = cmp.Or(c.Spec.Racks[n.ID], Rack(n.ID))
	}
	switch {
	case c.Spec.Mode == versions.ZK && n.IsBroker():
		p["broker.id"] = fmt.Sprint(n.ID)
		p["zookeeper.connect"] = c.byID[ZooKeeperID].Addr()
		// The connection timeout defaults to the session timeout, which is too short while JVMs start on a busy machine.
		p["zookeeper.connection.timeout.ms"] = fmt.Sprint(c.Patience().Milliseconds())
		p["listeners"] = client
	default:
		p["node.id"] = fmt.Sprint(n.ID)
		p["process.roles"] = string(n.role)
		maps.Copy(p, c.QuorumProperties())
		switch n.role {
		case roleController:
			p["listeners"] = "CONTROLLER://" + n.Addr()
		case roleCombined:
			p["listeners"] = client + ",CONTROLLER://" + n.QuorumAddr()
			p["advertised.listeners"] = client
		default:
			p["listeners"] = client
		}
	}
	maps.Copy(p, c.Spec.Properties)
	if n.Adjust != nil {
		n.Adjust(p)
	}
	return p
}

const log4j1 = `log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d{ISO8601}] %p %m (%c)%n
log4j.logger.org.apache.zookeeper=WARN
`

const log4j2 = `status=warn
rootLogger.level=info
rootLogger.appenderRef.out.ref=out
appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.pattern=[%d] %p %m (%c)%n
`

// WriteConfig creates the node's directory with its server and logging configuration.
func (c *Cluster) WriteConfig(n *Node) error {
	if err := os.MkdirAll(n.DataDir(), 0o755); err != nil {
		return fmt.Errorf("directory of node %d: %w", n.ID, err)
	}
	for name, text := range map[string]string{
		"node.properties":   javaconf.FormatProperties(c.properties(n)),
		"log4j.properties":  log4j1,
		"log4j2.properties": log4j2,
	} {
		if err := os.WriteFile(filepath.Join(n.Dir, name), []byte(text), 0o644); err != nil {
			return fmt.Errorf("files of node %d: %w", n.ID, err)
		}
	}
	return nil
}
