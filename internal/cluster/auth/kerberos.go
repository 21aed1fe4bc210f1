package auth

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/sasl"
	krb "github.com/twmb/franz-go/pkg/sasl/kerberos"
)

const kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"

// kerberosOptions are the accepted Krb5LoginModule options. Those from storeKey on are ignored: they concern only
// servers and interactive logins.
var kerberosOptions = []string{"useKeyTab", "keyTab", "principal", "useTicketCache", "ticketCache", "serviceName",
	"storeKey", "doNotPrompt", "renewTGT", "isInitiator", "refreshKrb5Config", "debug"}

// kerberos returns the GSSAPI mechanism for a keytab or ticket cache. It locates krb5.conf as Kafka's scripts and MIT
// Kerberos do.
func kerberos(l loginModule, service string) (sasl.Mechanism, error) {
	for option := range l.options {
		if !slices.Contains(kerberosOptions, option) {
			return nil, fmt.Errorf("sasl.jaas.config: option %s is not supported", option)
		}
	}
	service = cmp.Or(service, l.options["serviceName"])
	if service == "" {
		return nil, errors.New(
			"sasl.kerberos.service.name is missing; it is the first part of the brokers' principal, usually kafka")
	}
	path := cmp.Or(javaProperty("java.security.krb5.conf"), os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")
	conf, err := config.Load(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	cl, err := kerberosClient(l, conf)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	return krb.Auth{Client: cl, Service: service}.AsMechanismWithClose(), nil
}

func kerberosClient(l loginModule, conf *config.Config) (*client.Client, error) {
	on := func(option string) bool { return strings.EqualFold(l.options[option], "true") }
	// Active Directory does not support FAST negotiation.
	settings := client.DisablePAFXFAST(true)
	switch {
	case on("useKeyTab"):
		user, realm, _ := strings.Cut(l.options["principal"], "@")
		if user == "" || l.options["keyTab"] == "" {
			return nil, errors.New("expected keyTab and principal with useKeyTab=true")
		}
		keys, err := keytab.Load(strings.TrimPrefix(l.options["keyTab"], "FILE:"))
		if err != nil {
			return nil, fmt.Errorf("keyTab: %w", err)
		}
		return client.NewWithKeytab(user, cmp.Or(realm, conf.LibDefaults.DefaultRealm), keys, conf, settings), nil
	case on("useTicketCache"):
		path := strings.TrimPrefix(cmp.Or(l.options["ticketCache"], os.Getenv("KRB5CCNAME"), fmt.Sprintf("/tmp/krb5cc_%d",
			os.Getuid())), "FILE:")
		cache, err := credentials.LoadCCache(path)
		if err != nil {
			return nil, fmt.Errorf("ticket cache (run kinit first): %w", err)
		}
		return client.NewFromCCache(cache, conf, settings)
	}
	return nil, errors.New("expected useKeyTab=true or useTicketCache=true")
}

// javaProperty returns the value of a -D system property in $KAFKA_OPTS.
func javaProperty(name string) string {
	for word := range strings.FieldsSeq(os.Getenv("KAFKA_OPTS")) {
		if value, found := strings.CutPrefix(word, "-D"+name+"="); found {
			return strings.Trim(value, `"'`)
		}
	}
	return ""
}

var kafkaClient = regexp.MustCompile(`(?s)\bKafkaClient\s*\{(.*?)\}\s*;`)

// jaasFile returns the KafkaClient section of the JAAS file set in $KAFKA_OPTS, or "" if none is set.
func jaasFile() (string, error) {
	path := javaProperty("java.security.auth.login.config")
	if path == "" {
		return "", nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	section := kafkaClient.FindSubmatch(text)
	if section == nil {
		return "", fmt.Errorf("%s: no section KafkaClient", path)
	}
	return strings.TrimSpace(string(section[1])), nil
}
