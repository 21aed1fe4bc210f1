package auth

import (
	"cmp"
	"errors"
	"fmt"
	"os/user"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"observer-patch/internal/javaconf"
)

const scramModule = securityPackage + "scram.ScramLoginModule"

// loginModules lists the modules that provide credentials for each mechanism, the usual one first.
var loginModules = map[string][]string{
	"PLAIN":         {securityPackage + "plain.PlainLoginModule", scramModule},
	"SCRAM-SHA-256": {scramModule},
	"SCRAM-SHA-512": {scramModule},
	"GSSAPI":        {"com.sun.security.auth.module.Krb5LoginModule"},
	"OAUTHBEARER":   {securityPackage + "oauthbearer.OAuthBearerLoginModule"},
}

func saslMechanism(p Properties, warn func(string)) (sasl.Mechanism, error) {
	name := cmp.Or(p.Get("sasl.mechanism"), "GSSAPI")
	if loginModules[name] == nil {
		return nil, p.errorf("sasl.mechanism",
			"expected PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI or OAUTHBEARER; others need a custom Java class")
	}

	login, err := loginOptions(p, name)
	switch {
	case err != nil:
		return nil, err
	case name == "GSSAPI":
		return newKerberos(p, login)
	case name == "OAUTHBEARER":
		return newOAuthBearer(p, login, warn)
	}

	username := login.values["username"]
	password := login.values["password"] // not trimmed
	credentials := scram.Auth{User: username, Pass: password, IsToken: login.isTrue("tokenauth")}
	switch {
	case username == "" || password == "":
		return nil, errors.New("sasl.jaas.config: expected username and password")
	case name == "SCRAM-SHA-256":
		return credentials.AsSha256Mechanism(), nil
	case name == "SCRAM-SHA-512":
		return credentials.AsSha512Mechanism(), nil
	}
	return plain.Auth{User: username, Pass: password}.AsMechanism(), nil
}

// Principal returns the name by which ACLs know this client, unless the brokers have a principal builder of their own.
// It is empty if only the brokers can tell, as for a certificate, a Kerberos ticket or a token.
func (p Properties) Principal() string {
	protocol := p.protocol()
	if protocol == "PLAINTEXT" {
		return "User:ANONYMOUS"
	}

	mechanism := p.Get("sasl.mechanism")
	if !strings.HasPrefix(protocol, "SASL") || mechanism != "PLAIN" && !strings.HasPrefix(mechanism, "SCRAM-") {
		return ""
	}
	login, err := loginOptions(p, mechanism)
	if err != nil || login.isTrue("tokenauth") {
		return ""
	}
	return "User:" + login.values["username"]
}

// loginOptions returns the options of the mechanism's login module, from sasl.jaas.config or else the JAAS file.
func loginOptions(p Properties, mechanism string) (Properties, error) {
	const fileKey = "java.security.auth.login.config"
	source := "sasl.jaas.config"
	modules := make([]javaconf.LoginModule, 1)
	var err error
	switch system := systemProperties(); {
	case p.has(source):
		modules[0], err = parseInlineJAAS(p, source)
	case system.has(fileKey):
		source = strings.TrimPrefix(strings.TrimPrefix(system.Get(fileKey), "="), "file:")
		modules, err = readJAASFile(source)
	default:
		return Properties{}, fmt.Errorf("sasl.jaas.config is missing; it is required for sasl.mechanism=%s", mechanism)
	}
	if err != nil {
		return Properties{}, fmt.Errorf("%s: %w", source, err)
	}

	for _, module := range modules {
		if slices.Contains(loginModules[mechanism], module.Class) {
			return literal(module.Options), nil
		}
	}

	err = fmt.Errorf("%s: expected module %s for %s", source, loginModules[mechanism][0], mechanism)
	if strings.HasPrefix(modules[0].Class, securityPackage) {
		return Properties{}, fmt.Errorf("%w, found %s; check sasl.mechanism", err, Redact(modules[0].Class))
	}
	return Properties{}, fmt.Errorf("%w; %s", err, noCustomClasses)
}

// parseInlineJAAS adds the lines of the properties file to an error.
func parseInlineJAAS(p Properties, key string) (javaconf.LoginModule, error) {
	_, typographic := javaconf.CheckPlain(p.Get(key))
	module, err := javaconf.ParseJAAS(p.Get(key))
	switch entry, err := p.entries[key], cmp.Or(typographic, err); {
	case err == nil:
		return module, nil
	case entry.EndsInEscapedBlank:
		return module, fmt.Errorf("line %d: remove the blank after the backslash", entry.LastLine)
	default:
		return module, fmt.Errorf("%s: %w", entry.Lines(), err)
	}
}

var systemReference = regexp.MustCompile(`\$\{[^{}]+\}`)

// readJAASFile returns the modules of the KafkaClient section, with ${system.property} references expanded.
func readJAASFile(path string) ([]javaconf.LoginModule, error) {
	text, err := readText(path)
	if err != nil {
		return nil, withoutPath(err)
	}

	if line, err := javaconf.CheckPlain(string(text)); err != nil {
		return nil, fmt.Errorf("line %d: %w", line, err)
	}
	sections, err := javaconf.ParseJAASFile(string(text))
	if err != nil {
		return nil, err
	}

	modules := sections["KafkaClient"]
	if modules == nil {
		return nil, errors.New("no section KafkaClient")
	}

	system := systemProperties()
	defaults := map[string]string{"/": "/", "file.separator": "/"}
	if account, err := user.Current(); err == nil {
		defaults["user.home"] = account.HomeDir
		defaults["user.name"] = account.Username
	}

	expand := func(reference string) string {
		name := reference[len("${") : len(reference)-1]
		value := cmp.Or(system.Get(name), defaults[name])
		if value == "" {
			err = errors.New("an option refers to an undefined system property; define it with -D in KAFKA_OPTS")
		}
		return value
	}

	for _, module := range modules {
		for name, value := range module.Options {
			module.Options[name] = systemReference.ReplaceAllStringFunc(value, expand)
		}
	}
	return modules, err
}
