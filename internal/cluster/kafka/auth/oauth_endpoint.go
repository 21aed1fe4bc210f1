package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	tokenAttempts    = 4
	tokenBackoff     = 100 * time.Millisecond
	maxTokenResponse = 1 << 20
)

// oauthErrors lists the error codes of RFC 6749, section 5.2. Only these codes are copied from a response into error
// messages, because other text in the response may echo credentials.
var oauthErrors = []string{
	"invalid_request", "invalid_client", "invalid_grant", "unauthorized_client", "unsupported_grant_type", "invalid_scope",
}

// tokenEndpoint sends the same requests as Kafka's HttpJwtRetriever. It does not use golang.org/x/oauth2, which always
// URL-encodes the credentials and the scope, and rejects a response that contains only an id_token.
type tokenEndpoint struct {
	address *url.URL
	client  *http.Client
	// id, secret and scope are already URL-encoded, if the configuration requires that.
	id     string
	secret string
	scope  string
	// assertions is nil for the client credentials grant.
	assertions tokenSource
}

func newTokenEndpoint(address *url.URL, p, login Properties, warn func(string)) (*tokenEndpoint, error) {
	client, err := newHTTPClient(address, p, login, warn)
	if err != nil {
		return nil, err
	}

	e := &tokenEndpoint{address: address, client: client}
	if strings.HasSuffix(p.Get(retrieverKey), ".JwtBearerJwtRetriever") {
		e.scope = url.QueryEscape(p.Get("sasl.oauthbearer.scope"))
		e.assertions, err = assertions(p)
		return e, err
	}

	setting := func(key, option string) string {
		value := cmp.Or(p.Get("sasl.oauthbearer."+key), login.Get(option))
		if p.isTrue("sasl.oauthbearer.header.urlencode") {
			return url.QueryEscape(value)
		}
		return value
	}

	e.id = setting("client.credentials.client.id", "clientId")
	e.secret = setting("client.credentials.client.secret", "clientSecret")
	e.scope = setting("scope", "scope")
	if e.id == "" || e.secret == "" {
		return nil, errors.New("expected sasl.oauthbearer.client.credentials.client.id and .secret, " +
			"or clientId and clientSecret in sasl.jaas.config")
	}
	return e, nil
}

// newHTTPClient takes its ssl.* settings from the JAAS options, as Java does, and always verifies the host name.
func newHTTPClient(address *url.URL, p, login Properties, warn func(string)) (*http.Client, error) {
	connect, connectErr := p.duration("sasl.login.connect.timeout.ms", time.Millisecond, 0)
	read, readErr := p.duration("sasl.login.read.timeout.ms", time.Millisecond, 0)
	if err := cmp.Or(connectErr, readErr); err != nil {
		return nil, err
	}

	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if address.Scheme == "https" {
		options := maps.Clone(login.values)
		delete(options, identificationKey)
		client, err := newTLSClient(literal(options), warn)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		transport.TLSClientConfig = client.configFor(address.Hostname())
	}

	return &http.Client{
		Transport:     transport,
		Timeout:       max(connect+read, dialTimeout),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// retrieve requests a token, with exponential backoff while the endpoint reports a temporary failure.
func (e *tokenEndpoint) retrieve(ctx context.Context) (string, error) {
	for attempt := 1; ; attempt++ {
		token, retriable, err := e.request(ctx)
		if err == nil {
			return token, nil
		}

		if retriable && attempt < tokenAttempts {
			select {
			case <-time.After(tokenBackoff << attempt):
				continue
			case <-ctx.Done():
			}
		}
		return "", fmt.Errorf("token endpoint %s: %w", Redact(e.address.Host), err)
	}
}

func (e *tokenEndpoint) request(ctx context.Context) (token string, retriable bool, err error) {
	req, err := e.newRequest(ctx)
	if err != nil {
		return "", false, err
	}

	resp, err := e.client.Do(req)
	if err != nil {
		return "", errors.Is(err, io.EOF), explainHTTPError(err)
	}
	defer resp.Body.Close()

	var body struct {
		AccessToken string `json:"access_token"`
		IDToken     string `json:"id_token"`
		Error       string `json:"error"`
	}

	_ = json.NewDecoder(io.LimitReader(resp.Body, maxTokenResponse)).Decode(&body) // invalid JSON leaves body empty
	status := resp.StatusCode
	if status != http.StatusOK && status != http.StatusCreated {
		reason := http.StatusText(status)
		if slices.Contains(oauthErrors, body.Error) {
			reason = body.Error
		}
		retriable = status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
		return "", retriable, fmt.Errorf("HTTP %d (%s); check the URL, the credentials and the scope", status, reason)
	}

	token = cmp.Or(trim(body.AccessToken), trim(body.IDToken))
	if token == "" {
		return "", false, errors.New("expected a JSON response with an access_token; check " + endpointKey)
	}
	return token, false, nil
}

func (e *tokenEndpoint) newRequest(ctx context.Context) (*http.Request, error) {
	form := "grant_type=client_credentials"
	if e.assertions != nil {
		assertion, err := e.assertions(ctx)
		if err != nil {
			return nil, err
		}
		form = url.Values{
			"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"},
			"assertion":  {assertion},
		}.Encode()
	}

	if e.scope != "" {
		form += "&scope=" + e.scope
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.address.String(), strings.NewReader(form))
	if err != nil {
		return nil, errors.New("invalid URL")
	}

	req.Header.Set("Accept", "application/json")
	req.Header.Set("Cache-Control", "no-cache")
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if e.assertions == nil {
		req.SetBasicAuth(e.id, e.secret)
	}
	return req, nil
}

// explainHTTPError rewrites an error from net/http. The original quotes the URL and any malformed response, which may
// contain secrets.
func explainHTTPError(err error) error {
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w; its trust store is the option ssl.truststore.location within sasl.jaas.config", cause)
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return cause
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("request timed out")
	}
	return errors.New("no valid HTTP response; check the scheme and port in " + endpointKey)
}
