// Package login checks that observerctl interprets client.properties as Kafka's Java client does. Both clients connect
// to an unpatched broker with TLS, SASL and Kerberos listeners, and must succeed or fail for the same files.
package login

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/javaconf"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const realm = "OBSERVER.TEST"

// tryConnect connects with the given client.properties, and returns the warnings and the error.
func tryConnect(t *testing.T, properties string) (warnings []string, err error) {
	t.Helper()
	settings := kafka.Settings{CommandConfig: clitest.TempFile(t, "client.properties", properties)}
	client, err := kafka.Connect(settings, func(text string) { warnings = append(warnings, text) })
	if err != nil {
		return warnings, err
	}
	defer client.Close()
	_, err = client.Snapshot(t.Context())
	return warnings, err
}

// kdc starts a temporary Kerberos server with the principals kafka/localhost and ann, whose keys are in keys.tab. It
// sets the KRB5 environment variables, and returns the server's directory.
func kdc(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	port := framework.ReservePort(t)
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	write("krb5.conf", fmt.Sprintf("[libdefaults]\n default_realm = %s\n dns_lookup_kdc = false\n"+
		" dns_canonicalize_hostname = false\n rdns = false\n udp_preference_limit = 1\n"+
		"[realms]\n %s = {\n  kdc = 127.0.0.1:%d\n }\n", realm, realm, port))
	write("kdc.conf", fmt.Sprintf("[kdcdefaults]\n kdc_listen = 127.0.0.1:%d\n kdc_tcp_listen = 127.0.0.1:%d\n"+
		"[realms]\n %s = {\n  database_name = %s/db\n  key_stash_file = %s/stash\n }\n",
		port, port, realm, dir, dir))
	t.Setenv("KRB5_CONFIG", dir+"/krb5.conf")
	t.Setenv("KRB5_KDC_PROFILE", dir+"/kdc.conf")
	framework.Exec(t, "/usr/sbin/kdb5_util", "create", "-s", "-r", realm, "-P", "master")
	for _, principal := range []string{"kafka/localhost", "ann"} {
		framework.Exec(t, "/usr/sbin/kadmin.local", "-r", realm, "-q", "addprinc -randkey "+principal)
		framework.Exec(t, "/usr/sbin/kadmin.local", "-r", realm, "-q", "ktadd -k "+dir+"/keys.tab "+principal)
	}
	framework.StartDaemon(t, "/usr/sbin/krb5kdc", "-n", "-r", realm)
	framework.AwaitPort(t, port)
	return dir
}

// loginFixture is a stock broker, a KDC, an identity provider and the Java client. Its files are in the working
// directory; the exported fields are for the templates in testdata.
type loginFixture struct {
	Dir, Kerberos, HTTP, HTTPS, TokenID, TokenHMAC string
	Port                                           map[string]int // by listener name
	Certificates                                   []string

	java      oracle
	templates *template.Template
}

func (f *loginFixture) render(t *testing.T, text string) string {
	var out strings.Builder
	require.NoError(t, template.Must(f.templates.New("case").Parse(text)).Execute(&out, f))
	return out.String()
}

func newLoginFixture(t *testing.T) *loginFixture {
	f := &loginFixture{Dir: t.TempDir(), Port: map[string]int{}}
	f.templates = template.Must(template.New("").Option("missingkey=error").Funcs(template.FuncMap{
		"inline": func(path, eol string) string {
			return strings.ReplaceAll(strings.TrimSpace(readFile(t, path)), "\n", eol)
		},
	}).ParseFiles("testdata/fragments.tmpl"))
	files, err := txtar.ParseFile("testdata/files.txtar")
	require.NoError(t, err)
	jars := framework.Stock(t, framework.Version).Stock
	t.Chdir(f.Dir)
	f.Kerberos = kdc(t)
	t.Setenv("TEST_PASSWORD", secret)
	t.Setenv("KAFKA_OPTS", "")
	framework.Exec(t, "kinit", "-k", "-t", f.Kerberos+"/keys.tab", "-c", "tickets", "ann")
	writeFile(t, "truncated.tab", "\x05\x02\x00\x00\x01\x00"+secret)
	require.NoError(t, os.Mkdir("data", 0o755)) // some cases try to escape this directory with ".."
	f.Certificates = issueCertificates(t)
	f.HTTP, f.HTTPS = startTokenEndpoints(t)
	for _, name := range append([]string{"plain", "mutual", "sasl", "oauth", "gssapi"}, f.Certificates...) {
		f.Port[name] = framework.ReservePort(t)
	}
	for _, file := range files.Files {
		writeFile(t, file.Name, strings.TrimSpace(f.render(t, string(file.Data))))
	}
	security := []string{"-Djava.security.krb5.conf=" + f.Kerberos + "/krb5.conf", "@" + f.Dir + "/jvm.options"}
	f.java = startOracle(t, append(security,
		"-Xmx320m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", strings.Join(jars, ":")))
	properties, err := javaconf.ParseProperties(readFile(t, "server.properties"))
	require.NoError(t, err)
	listeners := properties["listeners"]
	delete(properties, "listeners") // the fixture adds its own
	framework.StartMinimal(t, localtest.Spec{
		Brokers:    1,
		Voters:     1,
		Classpath:  jars,
		JVMFlags:   security,
		Listeners:  strings.Split(listeners, ","),
		Properties: properties,
		FormatArgs: []string{
			"--add-scram", "SCRAM-SHA-256=[name=ann,password=hunter2]",
			"--add-scram", "SCRAM-SHA-512=[name=ann,password=hunter2]",
		},
	})
	writeStores(t, f.java)
	for _, port := range f.Port { // listeners open one by one
		framework.AwaitPort(t, port)
	}
	f.awaitLogin(t, `{{template "scram" .}}`)
	client := f.client(t, `{{template "scram" .}}`)
	resp, err := client.Ask(t.Context(), 1, kmsg.NewPtrCreateDelegationTokenRequest())
	require.NoError(t, err)
	token := resp.(*kmsg.CreateDelegationTokenResponse)
	require.Zero(t, token.ErrorCode)
	f.TokenID = token.TokenID
	f.TokenHMAC = base64.StdEncoding.EncodeToString(token.HMAC)
	f.awaitLogin(t, `{{template "delegation" .}}`)
	return f
}

func (f *loginFixture) client(t *testing.T, properties string) *kafka.Client {
	writeFile(t, "client.properties", f.render(t, properties))
	client, err := kafka.Connect(kafka.Settings{CommandConfig: "client.properties"}, func(string) {})
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func (f *loginFixture) awaitLogin(t *testing.T, properties string) {
	properties = f.render(t, properties)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := tryConnect(t, properties)
		assert.NoError(c, err)
	}, framework.Patience, 100*time.Millisecond)
}

var kafkaOpts = regexp.MustCompile(`-D\S+`)

// compare requires that both clients connect, or that both fail and our error contains wantErr.
func (f *loginFixture) compare(t *testing.T, properties, wantErr string) {
	properties = f.render(t, properties)
	comment, _, _ := strings.Cut(properties, "\n")
	options := kafkaOpts.FindAllString(comment, -1)
	t.Setenv("KAFKA_OPTS", strings.Join(options, " "))
	writeFile(t, "client.properties", properties)
	_, javaErr := f.java.ask(t, append([]string{"connect", "client.properties"}, options...)...)
	warnings, err := tryConnect(t, properties)
	if wantErr == "" {
		assert.NoError(t, javaErr, "Java")
		assert.NoError(t, err)
	} else {
		assert.Error(t, javaErr, "Java")
		if !strings.Contains(properties, "default.api.timeout.ms") {
			assert.NotContains(t, fmt.Sprint(javaErr), "TimeoutException")
		}
		assert.ErrorContains(t, err, wantErr)
	}
	for _, confidential := range []string{secret, f.TokenHMAC, "eyJ", "MII"} { // JWTs and PEM keys start with these
		assert.NotContains(t, fmt.Sprint(warnings, err), confidential)
	}
}

// TestSecurityProtocols is a differential test against Kafka's Java client, on a stock broker.
func TestSecurityProtocols(t *testing.T) {
	tier.Shard(t, "integrations")
	for _, program := range []string{"openssl", "kinit", "/usr/sbin/krb5kdc", "/usr/sbin/kadmin.local"} {
		tier.Program(t, program)
	}
	cases, err := txtar.ParseFile("testdata/cases.txtar")
	require.NoError(t, err)
	f := newLoginFixture(t)
	t.Run("parsers", f.java.compareParsers)
	for _, c := range cases.Files {
		name, wantErr, _ := strings.Cut(c.Name, " ! ")
		t.Run(name, func(t *testing.T) { f.compare(t, string(c.Data), wantErr) })
	}
	for name, c := range map[string]struct{ file, properties string }{
		"ticket cache": {"tickets", `{{template "gssapi" .}} useTicketCache=true ticketCache=tickets;`},
		"token file":   {"token", `{{template "oauth" .}};` + "\nsasl.oauthbearer.token.endpoint.url=file:token"},
	} {
		t.Run("rotation of the "+name, func(t *testing.T) {
			client := f.client(t, c.properties)
			valid := readFile(t, c.file)
			writeFile(t, c.file, valid[:20])
			_, err := client.Snapshot(t.Context())
			require.Error(t, err)
			writeFile(t, c.file, valid)
			_, err = client.Snapshot(t.Context())
			require.NoError(t, err)
		})
	}
}
