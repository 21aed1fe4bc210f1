package kafka_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestKerberosConfigErrors(t *testing.T) {
	conf := filepath.Join(t.TempDir(), "krb5.conf")
	require.NoError(t, os.WriteFile(conf, []byte("[libdefaults]\n default_realm = TEST\n"), 0o600))
	t.Setenv("KRB5_CONFIG", conf)
	t.Setenv("KAFKA_OPTS", "")
	const service = "sasl.kerberos.service.name=kafka\n"
	module := func(options string) string {
		return "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required " + options + ";\n"
	}
	for properties, want := range map[string]string{
		service: "sasl.jaas.config is missing: it has the login for " +
			"sasl.mechanism=GSSAPI",
		module("useTicketCache=true"):                                      "sasl.kerberos.service.name is missing",
		service + module("storeKey=true"):                                  "expected useKeyTab=true or useTicketCache=true",
		service + module("useKeyTab=true keyTab=x"):                        "expected keyTab and principal",
		service + module("useKeyTab=true keyTab='/missing' principal=ann"): "/missing: no such file",
		service + module("useTicketCache=true ticketCache='/missing'"):     "run kinit first",
		service + module("useTicketCache=true serviceName=other"):          "conflicts with the JAAS option",
		service + jaas("plain.PlainLoginModule",
			"username=a password=b"): "expected module com.sun.security.auth.module.Krb5LoginModule for GSSAPI",
	} {
		_, err := tryConnect(t, "127.0.0.1:1", "security.protocol=SASL_PLAINTEXT\n"+properties)
		assert.ErrorContains(t, err, want, properties)
	}
	require.NoError(t, os.WriteFile(conf, []byte("// KafkaClient { a required; };\nB { a required; };"), 0o600))
	t.Setenv("KAFKA_OPTS", "-Xmx1g -Djava.security.auth.login.config="+conf)
	_, err := tryConnect(t, "127.0.0.1:1", "security.protocol=SASL_PLAINTEXT\n")
	assert.ErrorContains(t, err, "no section KafkaClient")
}
