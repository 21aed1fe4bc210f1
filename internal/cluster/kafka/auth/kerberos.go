package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/sasl"
	krb "github.com/twmb/franz-go/pkg/sasl/kerberos"
)

// kerberos is the GSSAPI mechanism. Each authentication reads the keytab or ticket cache again, so that a long-running
// process keeps working after tickets are renewed or keys are rotated.
type kerberos struct {
	login   Properties // the options of Krb5LoginModule
	service string
	config  *config.Config
}

// Active Directory does not support FAST negotiation.
var disableFAST = client.DisablePAFXFAST(true)

func newKerberos(p, login Properties) (sasl.Mechanism, error) {
	const serviceKey = "sasl.kerberos.service.name"
	k := &kerberos{login: login, service: cmp.Or(p.Get(serviceKey), login.Get("serviceName"))}
	if k.service == "" {
		return nil, errors.New(serviceKey + " is missing; it is the first part of the brokers' principal, usually kafka")
	}
	if login.has("serviceName") && login.Get("serviceName") != k.service {
		return nil, p.errorf(serviceKey, "conflicts with the JAAS option serviceName; remove one of them")
	}

	path := cmp.Or(systemProperties().Get("java.security.krb5.conf"), os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	k.config, err = config.NewFromString(string(text))
	_, onlyUnsupported := errors.AsType[config.UnsupportedDirective](err)
	if err != nil && !onlyUnsupported {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if _, err := k.newClient(); err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	return k, nil
}

func (*kerberos) Name() string { return "GSSAPI" }

func (k *kerberos) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	cl, err := k.newClient()
	if err != nil {
		return nil, nil, err
	}
	defer cl.Destroy() // safe, because the SASL session keeps its own key
	return krb.Auth{Client: cl, Service: k.service}.AsMechanism().Authenticate(ctx, strings.ToLower(host))
}

// newClient prefers the ticket cache to the keytab, as Krb5LoginModule does.
func (k *kerberos) newClient() (*client.Client, error) {
	name, realm, _ := strings.Cut(k.login.Get("principal"), "@")
	realm = cmp.Or(realm, k.config.LibDefaults.DefaultRealm)
	if k.login.isTrue("useTicketCache") {
		cl, err := k.fromTicketCache(name, realm)
		if err == nil {
			return cl, nil
		}
		if !k.login.isTrue("useKeyTab") {
			return nil, fmt.Errorf("ticket cache (run kinit first): %s", err.Error())
		}
	}

	if !k.login.isTrue("useKeyTab") {
		return nil, errors.New("expected useKeyTab=true or useTicketCache=true")
	}
	if name == "" {
		return nil, errors.New("expected keyTab and principal with useKeyTab=true")
	}

	path := kerberosPath(cmp.Or(k.login.Get("keyTab"), k.config.LibDefaults.DefaultKeytabName))
	data, err := readBinary(path)
	if err != nil {
		return nil, fmt.Errorf("keyTab: %s", err.Error())
	}

	keys := keytab.New()
	if keys.Unmarshal(data) != nil { // the error is discarded because it can contain the keys
		return nil, fmt.Errorf("keyTab: %s is malformed; check it with 'klist -k'", path)
	}
	return client.NewWithKeytab(name, realm, keys, k.config, disableFAST), nil
}

func (k *kerberos) fromTicketCache(name, realm string) (cl *client.Client, err error) {
	defaultCache := fmt.Sprintf("/tmp/krb5cc_%d", os.Getuid())
	path := kerberosPath(cmp.Or(k.login.Get("ticketCache"), os.Getenv("KRB5CCNAME"), defaultCache))
	defer func() {
		if recover() != nil { // gokrb5 panics on a truncated file, such as one that kinit is writing
			err = fmt.Errorf("%s is malformed", path)
		}
	}()

	cache, err := credentials.LoadCCache(path)
	if err != nil {
		return nil, err
	}

	isOurs := cache.GetClientPrincipalName().PrincipalNameString() == name && cache.GetClientRealm() == realm
	if name != "" && !isOurs {
		return nil, fmt.Errorf("%s has no ticket for %s@%s", path, name, realm)
	}

	valid := func(c *credentials.Credential) bool { return time.Until(c.EndTime) > 0 }
	if !slices.ContainsFunc(cache.GetEntries(), valid) {
		return nil, fmt.Errorf("the tickets in %s have expired", path)
	}
	return client.NewFromCCache(cache, k.config, disableFAST)
}

func kerberosPath(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "FILE:"), "file:")
}
