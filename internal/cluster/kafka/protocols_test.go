//go:build cluster

package kafka_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/lab/cluster"
	"observer-patch/internal/upstream/maven/maventest"
)

const realm = "OBSERVER.TEST"

// freePort reserves a port until the test ends.
func freePort(t *testing.T) int {
	t.Helper()
	port, release, err := cluster.ReservePort()
	require.NoError(t, err)
	t.Cleanup(release)
	return port
}

// run runs a command to completion.
func run(t *testing.T, env []string, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", name, out)
}

// background runs a command until the test ends, and returns the path of its log.
func background(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("%s:\n%s", name, text[max(0, len(text)-4000):])
		}
		log.Close()
	})
	return log.Name()
}

// kdc starts a Kerberos server of its own, with the principals kafka/127.0.0.1 and ann, whose keys are in keys.tab. It
// returns its directory and environment.
func kdc(t *testing.T) (string, []string) {
	t.Helper()
	dir, port := t.TempDir(), freePort(t)
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	write("krb5.conf", fmt.Sprintf("[libdefaults]\n default_realm = %s\n dns_lookup_kdc = false\n"+
		" dns_canonicalize_hostname = false\n rdns = false\n udp_preference_limit = 1\n"+
		"[realms]\n %s = {\n  kdc = 127.0.0.1:%d\n }\n", realm, realm, port))
	write("kdc.conf", fmt.Sprintf("[kdcdefaults]\n kdc_listen = 127.0.0.1:%d\n kdc_tcp_listen = 127.0.0.1:%d\n"+
		"[realms]\n %s = {\n  database_name = %s/db\n  key_stash_file = %s/stash\n }\n",
		port, port, realm, dir, dir))
	env := []string{
		"KRB5_CONFIG=" + dir + "/krb5.conf", "KRB5_KDC_PROFILE=" + dir + "/kdc.conf",
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin",
	}
	run(t, env, "/usr/sbin/kdb5_util", "create", "-s", "-r", realm, "-P", "master")
	for _, principal := range []string{"kafka/127.0.0.1", "ann"} {
		run(t, env, "/usr/sbin/kadmin.local", "-r", realm, "-q", "addprinc -randkey "+principal)
		run(t, env, "/usr/sbin/kadmin.local", "-r", realm, "-q", "ktadd -k "+dir+"/keys.tab "+principal)
	}
	background(t, env, "/usr/sbin/krb5kdc", "-n", "-r", realm)
	acceptsConnections(t, port)
	return dir, env
}

func acceptsConnections(t *testing.T, port int) {
	require.Eventually(t, func() bool {
		c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			c.Close()
		}
		return err == nil
	}, 5*time.Minute, 100*time.Millisecond)
}

// A stock broker is reached with every security protocol, by the client.properties that Kafka's own scripts take.
func TestSecurityProtocols(t *testing.T) {
	k := makeKeys(t)
	kerberos, env := kdc(t)
	dir := t.TempDir()
	plain, controller, scram, mutual, gssapi := freePort(t), freePort(t), freePort(t), freePort(t), freePort(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "server.properties"), fmt.Appendf(nil, `node.id=1
process.roles=broker,controller
initial.broker.registration.timeout.ms=240000
log.dirs=%[1]s/data
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:%[3]d
listeners=PLAIN://127.0.0.1:%[2]d,CONTROLLER://127.0.0.1:%[3]d,\
  SCRAM://127.0.0.1:%[4]d,MUTUAL://127.0.0.1:%[5]d,KERBEROS://127.0.0.1:%[6]d
advertised.listeners=PLAIN://127.0.0.1:%[2]d,SCRAM://127.0.0.1:%[4]d,MUTUAL://127.0.0.1:%[5]d,KERBEROS://127.0.0.1:%[6]d
listener.security.protocol.map=PLAIN:PLAINTEXT,CONTROLLER:PLAINTEXT,SCRAM:SASL_SSL,MUTUAL:SSL,KERBEROS:SASL_PLAINTEXT
inter.broker.listener.name=PLAIN
ssl.keystore.location=%[7]s
ssl.keystore.password=secret
ssl.truststore.location=%[8]s
ssl.truststore.password=secret
listener.name.mutual.ssl.client.auth=required
listener.name.scram.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
listener.name.scram.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.scram.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.kerberos.sasl.enabled.mechanisms=GSSAPI
listener.name.kerberos.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required \
  useKeyTab=true storeKey=true keyTab="%[9]s/keys.tab" principal="kafka/127.0.0.1@%[10]s";
sasl.kerberos.service.name=kafka
`, dir, plain, controller, scram, mutual, gssapi, k.file("id.p12"), k.file("trust.p12"), kerberos, realm), 0o600))
	var jars []string
	for _, a := range maventest.Resolve(t.Context(), t, "4.1.0", "lab/2.13", nil) {
		jars = append(jars, a.Path)
	}
	java := []string{
		"-Xmx320m", "-XX:TieredStopAtLevel=1", "-Djava.security.krb5.conf=" + kerberos + "/krb5.conf", "-cp",
		strings.Join(jars, ":"),
	}
	run(t, nil, "java", append(java, "kafka.tools.StorageTool", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAAQ",
		"--config", dir+"/server.properties",
		"--add-scram", "SCRAM-SHA-256=[name=bob,password=secret]", "--add-scram",
		"SCRAM-SHA-512=[name=cat,password=secret]")...)
	background(t, nil, "java", append(java, "kafka.Kafka", dir+"/server.properties")...)
	for _, port := range []int{plain, scram, mutual, gssapi} { // listeners open one by one
		acceptsConnections(t, port)
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := tryConnect(t, fmt.Sprintf("127.0.0.1:%d", plain), "")
		assert.NoError(c, err)
	}, 5*time.Minute, 100*time.Millisecond, "the broker lists itself in its metadata")

	trust := "ssl.truststore.location=" + k.file("trust.p12") + "\nssl.truststore.password=secret\n"
	identity := "ssl.keystore.location=" + k.file("id.p12") + "\nssl.keystore.password=secret\n"
	scramLogin := func(mechanism, user, password string) string {
		return "security.protocol=SASL_SSL\nsasl.mechanism=" + mechanism + "\n" + trust + jaas("scram.ScramLoginModule",
			fmt.Sprintf("username=%s password=%s", user, password))
	}
	const krb = "security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n"
	const module = "com.sun.security.auth.module.Krb5LoginModule required "
	keytab := module + "useKeyTab=true keyTab=\"" + kerberos + "/keys.tab\" principal=\"ann@" + realm + "\";"
	run(t, env, "kinit", "-k", "-t", kerberos+"/keys.tab", "-c", kerberos+"/tickets", "ann")
	require.NoError(t, os.WriteFile(kerberos+"/jaas.conf", []byte("KafkaClient {\n  "+keytab+"\n};\n"), 0o600))
	t.Setenv("KRB5_CONFIG", kerberos+"/krb5.conf")

	for _, c := range []struct {
		name       string
		port       int
		properties string
		opts       string
		refused    string
	}{
		{name: "no security", port: plain},
		{
			name:       "TLS without a certificate",
			port:       mutual,
			properties: "security.protocol=SSL\n" + trust,
			refused:    "remote error: tls: ", // bad_certificate or certificate_required, depending on the JDK update
		},
		{name: "mutual TLS", port: mutual, properties: "security.protocol=SSL\n" + trust + identity},
		{name: "SCRAM-SHA-256", port: scram, properties: scramLogin("SCRAM-SHA-256", "bob", "secret")},
		{name: "SCRAM-SHA-512", port: scram, properties: scramLogin("SCRAM-SHA-512", "cat", "secret")},
		{
			name:       "wrong password",
			port:       scram,
			properties: scramLogin("SCRAM-SHA-512", "cat", "wrong"),
			refused:    "SASL_AUTHENTICATION_FAILED",
		},
		{name: "keytab", port: gssapi, properties: krb + "sasl.mechanism=GSSAPI\nsasl.jaas.config=" + keytab},
		{name: "GSSAPI is the default", port: gssapi, properties: krb + "sasl.jaas.config=" + keytab},
		{
			name:       "ticket cache",
			port:       gssapi,
			properties: krb + "sasl.jaas.config=" + module + "useTicketCache=true ticketCache=\"" + kerberos + "/tickets\";",
		},
		{
			name:       "JAAS file",
			port:       gssapi,
			properties: krb,
			opts:       "-Djava.security.auth.login.config=" + kerberos + "/jaas.conf",
		},
		{
			name:       "no such principal",
			port:       gssapi,
			properties: krb + "sasl.jaas.config=" + strings.ReplaceAll(keytab, "ann@", "eve@"),
			refused:    "Client not found in Kerberos database",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("KAFKA_OPTS", c.opts)
			_, err := tryConnect(t, fmt.Sprintf("127.0.0.1:%d", c.port), c.properties)
			if c.refused == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refused)
			}
		})
	}
}
