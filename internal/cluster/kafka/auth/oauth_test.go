package auth

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTokenRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issue, err := unsecuredTokens(literal(map[string]string{"unsecuredLoginStringClaim_sub": "ann"}))
		require.NoError(t, err)
		cached := cacheTokens(func(ctx context.Context) (string, error) { return issue(ctx) })
		after := func(d time.Duration) string {
			time.Sleep(d)
			token, err := cached(t.Context())
			if err != nil {
				return err.Error()
			}
			return token
		}
		first := after(0)
		require.Equal(t, first, after(47*time.Minute))
		second := after(2 * time.Minute)
		require.NotEqual(t, first, second, "refreshed after 80% of an hour")
		issue = func(context.Context) (string, error) { return "", errors.New("outage") }
		require.Equal(t, second, after(59*time.Minute), "a valid token outlasts an outage")
		require.Equal(t, "outage", after(time.Minute), "an expired token is never sent")
	})
}

const jwtBearer = "sasl.oauthbearer.jwt.retriever.class=" + securityPackage + "oauthbearer.JwtBearerJwtRetriever\n"

func oauthLogin(options string) string {
	return "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n" +
		jaas("oauthbearer.OAuthBearerLoginModule", options)
}

func tokensFrom(address string) string {
	return oauthLogin(`clientId=ann clientSecret="hunter/2" scope=kafka`) +
		"sasl.login.callback.handler.class=" + securityPackage + "oauthbearer.OAuthBearerLoginCallbackHandler\n" +
		"sasl.login.read.timeout.ms=300000\n" +
		"sasl.oauthbearer.token.endpoint.url=" + address + "\n"
}

func TestOAuthMistakes(t *testing.T) {
	endpoint := tokensFrom("http://login.invalid")
	assertion := endpoint + jwtBearer + "sasl.oauthbearer.assertion."
	tests := []struct {
		name       string
		properties string
		want       string
	}{
		{name: "no handler", properties: oauthLogin("clientId=ann"), want: "sasl.login.callback.handler.class"},
		{name: "a reserved claim", properties: oauthLogin(`unsecuredLoginNumberClaim_exp="1"`), want: "reserved"},
		{name: "a negative lifetime", properties: oauthLogin(`unsecuredLoginLifetimeSeconds="-1"`), want: "non-negative"},
		{name: "a reserved extension", properties: tokensFrom("file:/a") + oauthLogin("extension_auth=a"), want: "not auth"},
		{name: "no scheme", properties: tokensFrom("login.invalid"), want: "http, https or file"},
		{name: "no secret", properties: endpoint + oauthLogin("clientId=ann"), want: "clientSecret"},
		{name: "a file without a token", properties: tokensFrom("file:" + tempFile(t, "{}")), want: "malformed"},
		{name: "a missing assertion", properties: assertion + "file=/missing", want: "/missing"},
		{name: "a symmetric algorithm", properties: assertion + "algorithm=HS256", want: "RS256 or ES256"},
		{name: "a template without JSON", properties: assertion + "template.file=" + tempFile(t, "a"), want: "expected JSON"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := firstMessage(t, test.properties)

			assert.ErrorContains(t, err, test.want)
		})
	}
}

func TestAnswersOfATokenEndpoint(t *testing.T) {
	tests := []struct {
		name string
		// status and body are those of the first answer. Later requests succeed.
		status  int
		body    string
		refusal string
	}{
		{name: "only an ID token", status: http.StatusOK, body: `{"id_token": "abc"}`},
		{name: "a temporary failure", status: http.StatusServiceUnavailable},
		{
			name:    "a wrong secret",
			status:  http.StatusUnauthorized,
			body:    `{"error": "invalid_client"}`,
			refusal: "invalid_client",
		},
		{name: "an echo of the secret", status: http.StatusBadRequest, body: `{"error": "hunter/2"}`, refusal: "HTTP 400"},
		{name: "a login page", status: http.StatusOK, body: "<p>hunter/2", refusal: "access_token"},
		{
			name:    "a redirect is not followed, because it would leak the secret",
			status:  http.StatusTemporaryRedirect,
			refusal: "HTTP 307",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1) > 1 {
					fmt.Fprint(w, `{"access_token": "abc"}`)
					return
				}
				w.Header().Set("Location", "/other")
				w.WriteHeader(test.status)
				fmt.Fprint(w, test.body)
			}))
			defer server.Close()

			message, err := firstMessage(t, tokensFrom(server.URL))

			if test.refusal != "" {
				require.ErrorContains(t, err, test.refusal)
				assert.NotContains(t, err.Error(), "hunter")
				return
			}
			require.NoError(t, err)
			assert.Contains(t, message, "auth=Bearer abc")
		})
	}
}

// tokenRequest returns the request that an endpoint receives, with its form parsed.
func tokenRequest(t *testing.T, properties string) *http.Request {
	received := make(chan *http.Request, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, r.ParseForm())
		received <- r
		fmt.Fprint(w, `{"access_token": "abc"}`)
	}))
	defer server.Close()

	_, err := firstMessage(t, tokensFrom(server.URL)+properties)
	require.NoError(t, err)
	return <-received
}

func TestClientCredentialsGrant(t *testing.T) {
	tests := []struct {
		name       string
		properties string
		secret     string
	}{
		{name: "the secret is sent unencoded by default", secret: "hunter/2"},
		{
			name:       "the secret is URL-encoded on request",
			properties: "sasl.oauthbearer.header.urlencode=true",
			secret:     "hunter%2F2",
		},
		{
			name:       "the client.secret property overrides the JAAS option",
			properties: "sasl.oauthbearer.client.credentials.client.secret=a",
			secret:     "a",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			request := tokenRequest(t, test.properties)

			_, secret, _ := request.BasicAuth()
			assert.Equal(t, test.secret, secret)
			assert.Equal(t, url.Values{"grant_type": {"client_credentials"}, "scope": {"kafka"}}, request.PostForm)
		})
	}
}

func TestJWTBearerGrant(t *testing.T) {
	id := issue(t, "ann", x509.Certificate{}, nil)

	request := tokenRequest(t, jwtBearer+`
		sasl.oauthbearer.assertion.algorithm=ES256
		sasl.oauthbearer.assertion.claim.sub=ann
		sasl.oauthbearer.assertion.claim.jti.include=true
		sasl.oauthbearer.assertion.private.key.file=`+tempFile(t, id.keyPEM(t)))

	var claims jwt.RegisteredClaims
	publicKey := func(*jwt.Token) (any, error) { return id.key.Public(), nil }
	_, err := jwt.ParseWithClaims(request.FormValue("assertion"), &claims, publicKey, jwt.WithSubject("ann"))
	require.NoError(t, err)
	assert.NotEmpty(t, claims.ID)
	assert.Equal(t, 5*time.Minute, claims.ExpiresAt.Sub(claims.IssuedAt.Time))
	assert.Empty(t, request.Header.Get("Authorization"))
}

func TestTheEndpointsTrustStoreIsAJAASOption(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	file := tempFile(t, (&identity{cert: server.Certificate()}).certPEM())

	_, err := firstMessage(t, tokensFrom(server.URL)+"ssl.truststore.type=PEM\nssl.truststore.location="+file)
	assert.ErrorContains(t, err, "within sasl.jaas.config")

	login := oauthLogin("clientId=a clientSecret=b ssl.truststore.type=PEM ssl.truststore.location='" + file + "'")
	_, err = firstMessage(t, tokensFrom(server.URL)+login)
	assert.ErrorContains(t, err, "HTTP 404")
}
