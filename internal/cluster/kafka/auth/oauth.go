package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

const (
	loginHandlerKey = "sasl.login.callback.handler.class"
	retrieverKey    = "sasl.oauthbearer.jwt.retriever.class"
	endpointKey     = "sasl.oauthbearer.token.endpoint.url"
)

// tokenSource returns a currently valid token. It is safe for concurrent use.
type tokenSource func(context.Context) (string, error)

// These patterns implement RFC 7628, section 3.1. Values are checked before they are sent, because a broker's error
// about a malformed message may quote the message, including the token.
var (
	saslExtension = regexp.MustCompile(`^[A-Za-z]+=[ -~\t\r\n]+$`)
	bearerToken   = regexp.MustCompile(`^[\w.~+/-]+=*$`)
)

// newOAuthBearer returns the OAUTHBEARER mechanism. Without a login callback handler, tokens are unsecured (KIP-255).
func newOAuthBearer(p, login Properties, warn func(string)) (sasl.Mechanism, error) {
	var source tokenSource
	var extensions map[string]string
	var err error
	if strings.HasSuffix(p.Get(loginHandlerKey), ".OAuthBearerLoginCallbackHandler") {
		extensions = login.withPrefix("extension_")
		source, err = retrievedTokens(p, login, warn)
	} else {
		extensions = login.withPrefix("unsecuredLoginExtension_")
		source, err = unsecuredTokens(login)
	}
	if err != nil {
		return nil, err
	}

	for name, value := range extensions {
		if name == "auth" || !saslExtension.MatchString(name+"="+value) {
			return nil, errors.New("sasl.jaas.config: an extension needs a name of letters (not auth) and an ASCII value")
		}
	}

	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := source(ctx)
		if err == nil && !bearerToken.MatchString(token) {
			err = errors.New("the token is empty or malformed")
		}
		if err != nil {
			return oauth.Auth{}, errors.New("cannot obtain an OAuth token: " + err.Error())
		}
		return oauth.Auth{Token: token, Extensions: extensions}, nil
	}), nil
}

// retrievedTokens reads tokens from a file or a token endpoint (KIP-768, KIP-1139).
func retrievedTokens(p, login Properties, warn func(string)) (tokenSource, error) {
	const allowlist = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
	system := systemProperties()
	if system.has(allowlist) && !slices.Contains(system.List(allowlist), p.Get(endpointKey)) {
		return nil, fmt.Errorf("%s is not allowed; add it to -D%s", endpointKey, allowlist)
	}

	address, err := url.Parse(p.Get(endpointKey))
	if err != nil || !slices.Contains([]string{"http", "https", "file"}, address.Scheme) {
		return nil, errors.New(endpointKey + ": expected an http, https or file URL")
	}
	if address.Scheme == "file" {
		return fileTokens(cmp.Or(address.Path, address.Opaque)), nil
	}

	endpoint, err := newTokenEndpoint(address, p, login, warn)
	if err != nil {
		return nil, err
	}
	return cacheTokens(endpoint.retrieve), nil
}

// fileTokens reads the file every time, because another process rotates it.
func fileTokens(path string) tokenSource {
	return func(context.Context) (string, error) {
		data, err := readText(path)
		if err != nil {
			return "", fmt.Errorf("%s: %w", Redact(path), withoutPath(err))
		}
		return trim(string(data)), nil
	}
}

// cacheTokens reuses a JWT for 80% of its lifetime, which is Java's default. If the refresh fails, the old token is
// used until it expires. A token without an exp claim is not reused.
func cacheTokens(source tokenSource) tokenSource {
	var mu sync.Mutex
	var token string
	var refresh, expiry time.Time
	return func(ctx context.Context) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(refresh) {
			return token, nil
		}

		fresh, err := source(ctx)
		if err != nil {
			if time.Now().Before(expiry) {
				refresh = expiry.Add(-time.Until(expiry) / 2)
				return token, nil
			}
			return "", err
		}

		var claims jwt.RegisteredClaims
		if _, _, err := jwt.NewParser().ParseUnverified(fresh, &claims); err == nil && claims.ExpiresAt != nil {
			token = fresh
			expiry = claims.ExpiresAt.Time
			refresh = expiry.Add(-time.Until(expiry) / 5)
		}
		return fresh, nil
	}
}
