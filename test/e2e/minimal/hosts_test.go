package minimal

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// Each node has a host of its own, as far as the example script can tell. That is an sshd on the node's side of the
// simulated link, in a mount namespace in which the node's directory is /mnt.

const sshd = "/usr/sbin/sshd"

// startSSHD gets the node's directory and the configuration. sshd needs /run/sshd, which only its service creates.
const startSSHD = `mount --bind "$0" /mnt && mount -t tmpfs tmpfs /run && mkdir /run/sshd && exec ` +
	sshd + ` -D -e -f "$1"`

// The ssh user has a strict umask. While the node's directory has the file diskFull, every write to a file fails.
const (
	diskFull   = "disk-full"
	sshdConfig = `ListenAddress %s:%d
HostKey %[3]s/key
AuthorizedKeysFile %[3]s/key.pub
StrictModes no
PidFile none
ForceCommand umask 027; [ ! -e /mnt/` + diskFull + ` ] || { trap '' XFSZ; ulimit -f 0; }; eval "$SSH_ORIGINAL_COMMAND"
`
)

// A login to broker 4 goes through a jump host, and takes more than a second.
const sshConfig = `IdentityFile %[1]s/key
UserKnownHostsFile %[1]s/known_hosts
HostKeyAlias node
Host kafka-4
  ProxyCommand sh -c 'sleep 1.2; exec ssh -F %[1]s/config -W %%h:%%p kafka-1'
`

func hostName(n *localkafka.Node) string {
	if n.IsBroker() {
		return fmt.Sprint("kafka-", n.ID)
	}
	return fmt.Sprint("controller-", n.ID)
}

// startHosts starts an sshd for each broker and controller, and gives the example script their names.
func startHosts(f framework.Fixture) {
	tier.Program(f, sshd)
	dir := f.TempDir()
	framework.Exec(f, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", filepath.Join(dir, "key"))
	publicKey, err := os.ReadFile(filepath.Join(dir, "key.pub"))
	require.NoError(f, err)
	write := func(name, text string) string {
		require.NoError(f, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	write("known_hosts", "node "+string(publicKey))

	config := fmt.Sprintf(sshConfig, dir)
	var brokers, controllers []string
	for _, n := range f.Cluster.Nodes {
		switch {
		case n.ID == localkafka.ZooKeeperID:
			continue
		case n.IsBroker():
			brokers = append(brokers, hostName(n))
		default:
			controllers = append(controllers, hostName(n))
		}

		address, _, err := net.SplitHostPort(n.Addr())
		require.NoError(f, err)
		port := framework.ReservePort(f)
		config += fmt.Sprintf("Host %s\n  HostName %s\n  Port %d\n", hostName(n), address, port)
		settings := write(hostName(n), fmt.Sprintf(sshdConfig, address, port, dir))
		line := n.Beside("unshare", "--mount", "sh", "-c", startSSHD, n.Dir, settings)
		framework.StartDaemon(f, line[0], line[1:]...)
	}

	f.Setenv("BROKER_HOSTS", strings.Join(brokers, " "))
	f.Setenv("CONTROLLER_HOSTS", strings.Join(controllers, " "))
	f.Setenv("OBSERVER_IDS_FILE", "/mnt/observer.ids")
	f.Setenv("SSH_OPTIONS", "-F "+write("config", config))
}
