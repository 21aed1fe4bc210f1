package auth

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
	tests := []struct {
		name       string
		properties string
		want       string
	}{
		{
			name:       "no JAAS configuration",
			properties: service,
			want:       "sasl.jaas.config is missing; it is required for sasl.mechanism=GSSAPI",
		},
		{
			name:       "no service name",
			properties: module("useTicketCache=true"),
			want:       "sasl.kerberos.service.name is missing",
		},
		{
			name:       "no credentials",
			properties: service + module("storeKey=true"),
			want:       "expected useKeyTab=true or useTicketCache=true",
		},
		{
			name:       "keytab without principal",
			properties: service + module("useKeyTab=true keyTab=x"),
			want:       "expected keyTab and principal",
		},
		{
			name:       "missing keytab",
			properties: service + module("useKeyTab=true keyTab='/missing' principal=ann"),
			want:       "/missing: no such file",
		},
		{
			name:       "missing ticket cache",
			properties: service + module("useTicketCache=true ticketCache='/missing'"),
			want:       "run kinit first",
		},
		{
			name:       "a file that is no keytab",
			properties: service + module("useKeyTab=true principal=ann keyTab='"+conf+"'"),
			want:       "is malformed",
		},
		{
			name:       "a ticket cache that kinit is writing",
			properties: service + module("useTicketCache=true ticketCache='"+tempFile(t, "\x05\x04")+"'"),
			want:       "run kinit first",
		},
		{
			name:       "two service names",
			properties: service + module("useTicketCache=true serviceName=other"),
			want:       "conflicts with the JAAS option",
		},
		{
			name:       "module of another mechanism",
			properties: service + jaas("plain.PlainLoginModule", "username=a password=b"),
			want:       "expected module com.sun.security.auth.module.Krb5LoginModule for GSSAPI",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := configure(t, "security.protocol=SASL_PLAINTEXT\n"+test.properties)
			assert.ErrorContains(t, err, test.want)
		})
	}

	require.NoError(t, os.WriteFile(conf, []byte("// KafkaClient { a required; };\nB { a required; };"), 0o600))
	t.Setenv("KAFKA_OPTS", "-Xmx1g -Djava.security.auth.login.config="+conf)
	_, err := configure(t, "security.protocol=SASL_PLAINTEXT\n")
	assert.ErrorContains(t, err, "no section KafkaClient")
}
