package auth

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestOptionsRejectUnsupportedSecurity(t *testing.T) {
	const (
		ssl   = "security.protocol=SSL\n"
		plain = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
		login = "username=a password=b"
	)
	tests := []struct {
		name       string
		properties string
		want       string
	}{
		{name: "SSL engine", properties: "ssl.engine.factory.class=x", want: "ssl.engine.factory.class"},
		{name: "SSL provider", properties: ssl + "ssl.provider=BC", want: "ssl.provider=BC"},
		{name: "security providers", properties: "security.providers=x", want: "security.providers"},
		{
			name:       "custom config provider",
			properties: "config.providers=v\nconfig.providers.v.class=x",
			want:       "config.providers",
		},
		{
			name:       "client callback handler",
			properties: "sasl.client.callback.handler.class=x",
			want:       "sasl.client.callback.handler.class",
		},
		{name: "default mechanism", properties: "security.protocol=SASL_SSL", want: "sasl.mechanism=GSSAPI"},
		{
			name:       "unknown protocol",
			properties: "security.protocol=TLS",
			want:       "expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
		},
		{name: "no JAAS configuration", properties: plain, want: "sasl.jaas.config is missing"},
		{
			name:       "module of another mechanism",
			properties: plain + jaas("oauthbearer.OAuthBearerLoginModule", login),
			want:       "check sasl.mechanism",
		},
		{
			name:       "no password",
			properties: plain + jaas("plain.PlainLoginModule", "username=a"),
			want:       "expected username and password",
		},
		{
			name:       "no semicolon",
			properties: plain + strings.TrimSuffix(jaas("plain.PlainLoginModule", login), ";\n"),
			want:       "with one module",
		},
		{
			name:       "login callback handler",
			properties: plain + "sasl.login.callback.handler.class=x\n" + jaas("plain.PlainLoginModule", login),
			want:       "callback.handler",
		},
		{
			name:       "missing trust store",
			properties: ssl + "ssl.truststore.location=/nowhere",
			want:       "ssl.truststore.location",
		},
		{
			name:       "unknown identification algorithm",
			properties: ssl + "ssl.endpoint.identification.algorithm=none",
			want:       "ssl.endpoint.identification.algorithm=none",
		},
		{name: "key without certificate", properties: ssl + "ssl.keystore.key=x", want: "expected both of them"},
		{name: "a blank protocol is not the default", properties: "security.protocol=", want: "expected PLAINTEXT"},
		{name: "a custom mechanism", properties: plain + "sasl.mechanism=AWS_MSK_IAM", want: "sasl.mechanism=AWS_MSK_IAM"},
		{name: "a custom login module", properties: plain + "sasl.jaas.config=a.B required;", want: "custom Java classes"},
		{name: "TLS 1.1", properties: ssl + "ssl.enabled.protocols=TLSv1.1", want: "expected TLSv1.2 or TLSv1.3"},
		{
			name:       "only DHE",
			properties: ssl + "ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256",
			want:       "none is supported",
		},
		{name: "only RC4", properties: ssl + "ssl.cipher.suites=TLS_RSA_WITH_RC4_128_SHA", want: "none is supported"},
		{name: "PKCS11", properties: ssl + "ssl.keystore.type=PKCS11\nssl.keystore.location=a", want: "security provider"},
		{
			name:       "two trust stores",
			properties: ssl + "ssl.truststore.certificates=a\nssl.truststore.location=b",
			want:       "expected one of them",
		},
		{name: "inline certificates without a type", properties: ssl + "ssl.truststore.certificates=a", want: "type=PEM"},
		{name: "a password without a store", properties: ssl + "ssl.truststore.password=a", want: "applies only to"},
		{name: "malformed escape", properties: `a=\u12`, want: "line 1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := configure(t, tt.properties)
			assert.ErrorContains(t, err, tt.want)
		})
	}
}

func TestErrorsOmitPasswords(t *testing.T) {
	const sasl = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
	for _, properties := range []string{
		sasl + jaas("plain.PlainLoginModule", "username=a password=b hunter2 hunter2"),
		sasl + jaas("plain.PlainLoginModule", "username=a password= hunter2 = ="),
		sasl + jaas("plain.PlainLoginModule", `username=a password="b" "hunter2"`),
		sasl + "sasl.jaas.config=x required password=\"hunter2",
		"ssl.key.password=\\uhunter2",
		"security.protocol=SSL\nssl.truststore.location=/nowhere\nssl.truststore.password=hunter2",
	} {
		_, err := configure(t, properties)
		if assert.Error(t, err, properties) {
			assert.NotContains(t, err.Error(), "hunter", properties)
		}
	}
}

func TestAFileThatMeansToUseTLSIsNeverReadAsPlaintext(t *testing.T) {
	refused := map[string]string{
		"a misspelled key":      "security.protocl=SSL",
		"a prefix":              "spring.kafka.security.protocol = SASL_SSL\r\n",
		"environment variables": "KAFKA_BOOTSTRAP_SERVERS=kafka:9093",
		"a shell script":        "export SECURITY_PROTOCOL='SSL'",
		"YAML":                  "  protocol: ssl",
		"JSON":                  `{"security.protocol": "SASL_PLAINTEXT"}`,
	}
	for name, line := range refused {
		t.Run(name, func(t *testing.T) {
			_, err := configure(t, "# security.protocol=SSL\n\n"+line)
			require.ErrorContains(t, err, "line 3")
		})
	}

	for _, text := range []string{"", "client.id=no-ssl", "producer.security.protocol=SSL\nsecurity.protocol=PLAINTEXT"} {
		_, err := configure(t, text)
		require.NoError(t, err, text)
	}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("security.protocol=typo")
	require.NoError(t, err)
	for _, text := range []string{utf16, "\ufeffsecurity.protocol=typo"} {
		_, err := configure(t, text)
		require.ErrorContains(t, err, "security.protocol=typo")
	}
}

func TestWarnings(t *testing.T) {
	tests := []struct {
		name       string
		properties string
		want       string
	}{
		{name: "a misspelled key", properties: "sasl.mechansm=PLAIN", want: "did you mean sasl.mechanism"},
		{name: "a reference without a provider", properties: "ssl.key.password=${env:A}", want: "unresolved"},
		{
			name:       "no check of host names",
			properties: "security.protocol=ssl\nssl.endpoint.identification.algorithm=",
			want:       "their host names are not",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			warnings, err := configure(t, test.properties+"\nan.unknown.key=is ignored")

			require.NoError(t, err)
			require.Len(t, warnings, 1)
			assert.Contains(t, warnings[0], test.want)
		})
	}
}

func TestRestrictionsOfTheJVMApply(t *testing.T) {
	tests := []struct {
		name          string
		option, value string
		properties    string
	}{
		{
			name:       "revocation checks",
			option:     "com.sun.net.ssl.checkRevocation",
			value:      "true",
			properties: "security.protocol=SSL",
		},
		{name: "a trust store", option: "javax.net.ssl.trustStore", value: "/missing", properties: "security.protocol=SSL"},
		{
			name:       "allowed providers",
			option:     "org.apache.kafka.automatic.config.providers",
			value:      "none",
			properties: configProvider("EnvVar"),
		},
		{
			name:       "allowed endpoints",
			option:     "org.apache.kafka.sasl.oauthbearer.allowed.urls",
			value:      "file:/a",
			properties: tokensFrom("file:/b"),
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("KAFKA_OPTS", "-Xmx1g -D"+test.option+"="+test.value)

			_, err := configure(t, test.properties)

			assert.ErrorContains(t, err, test.option)
		})
	}
}

func TestRedact(t *testing.T) {
	tests := []struct {
		name        string
		value, want string
	}{
		{name: "a path", value: "/etc/a.jks", want: "/etc/a.jks"},
		{
			name:  "a stray backslash has appended a key=value line",
			value: "a.jksssl.key.password=x",
			want:  "a.jksssl.key.password...",
		},
		{name: "a stray backslash has appended a key:value line", value: "a.jksssl.key.password:x", want: "a.jksssl.key..."},
		{name: "a store in Base64", value: strings.Repeat("MIIK", 200), want: "..."},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { assert.Equal(t, test.want, Redact(test.value)) })
	}
}

// The messages are those of RFC 4616, RFC 5802 and RFC 7628.
func TestFirstSASLMessage(t *testing.T) {
	file := tempFile(t, `KafkaClient { org.apache.kafka.common.security.plain.PlainLoginModule required
		username="${who}" password="a${/}b"; };`)
	t.Setenv("KAFKA_OPTS", "-Dwho=bob -Djava.security.auth.login.config="+file)

	tests := []struct {
		name       string
		properties string
		want       string
	}{
		{name: "the JAAS file", properties: "sasl.mechanism=PLAIN", want: "\x00bob\x00a/b"},
		{
			name:       "sasl.jaas.config wins, and keeps spaces",
			properties: "sasl.mechanism=PLAIN\n" + jaas("plain.PlainLoginModule", `username=ann password=" a "`),
			want:       "\x00ann\x00 a ",
		},
		{
			name:       "SCRAM",
			properties: "sasl.mechanism=SCRAM-SHA-256\n" + jaas("scram.ScramLoginModule", "username=ann password=a"),
			want:       "n,,n=ann,r=",
		},
		{
			name: "a delegation token",
			properties: "sasl.mechanism=SCRAM-SHA-512\n" +
				jaas("scram.ScramLoginModule", "username=a password=b tokenauth=true"),
			want: ",tokenauth=true",
		},
		{
			name:       "a token in a file, with an extension",
			properties: tokensFrom("file:"+tempFile(t, "abc\n")) + oauthLogin("extension_pool=east"),
			want:       "n,,\x01auth=Bearer abc\x01pool=east\x01\x01",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			message, err := firstMessage(t, test.properties)

			require.NoError(t, err)
			assert.Contains(t, message, test.want)
		})
	}
}

func TestAnErrorInInlineJAASHasTheLineOfTheFile(t *testing.T) {
	const start = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required"
	for rest, want := range map[string]string{
		` username="a" password="b"`:                        "line 4: expected MODULE",
		" username=\"a\" \u00a0password=\"b\";":             "line 4: retype",
		` username="a" password=“b”;`:                       "line 4: retype",
		" \\\n username=\"a\" \\\n password=\"b\"":          "lines 4 to 6: expected MODULE",
		" \\\n username=\"a\" \\ \n password=\"b\";":        "line 5: remove the blank",
		" \\\r\n username=\"a\" \\\t\r\n password=\"b\";\r": "line 5: remove the blank",
	} {
		_, err := configure(t, start+rest)
		assert.ErrorContains(t, err, want, rest)
	}
}

func TestPrincipal(t *testing.T) {
	const sasl = "security.protocol=SASL_SSL\nsasl.mechanism="
	alice := `username="alice" password="secret"`
	for properties, want := range map[string]string{
		"":                      "User:ANONYMOUS",
		"security.protocol=SSL": "",
		sasl + "GSSAPI":         "",
		sasl + "PLAIN\n" + jaas("plain.PlainLoginModule", alice):                             "User:alice",
		sasl + "SCRAM-SHA-512\n" + jaas("scram.ScramLoginModule", alice):                     "User:alice",
		sasl + "SCRAM-SHA-512\n" + jaas("scram.ScramLoginModule", alice+` tokenauth="true"`): "",
	} {
		assert.Equal(t, want, load(t, properties).Principal(), properties)
	}
}
