package auth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"

	"observer-patch/internal/cluster/kafka/auth/keystore"
)

// unsecuredTokens issues the unsigned development tokens of OAuthBearerUnsecuredLoginCallbackHandler.
func unsecuredTokens(login Properties) (tokenSource, error) {
	lifetime, err := login.duration("unsecuredLoginLifetimeSeconds", time.Second, time.Hour)
	if err != nil {
		return nil, err
	}

	claims := jwt.MapClaims{}
	for name, value := range login.withPrefix("unsecuredLoginStringClaim_") {
		claims[name] = value
	}

	for name, value := range login.withPrefix("unsecuredLoginNumberClaim_") {
		if claims[name], err = strconv.ParseFloat(trim(value), 64); err != nil {
			return nil, login.errorf("unsecuredLoginNumberClaim_"+name, "expected a number")
		}
	}

	for name, value := range login.withPrefix("unsecuredLoginListClaim_") {
		claims[name] = []string{}
		if chars := []rune(value); len(chars) > 1 { // the first character is the list's delimiter
			claims[name] = strings.Split(string(chars[1:]), string(chars[0]))
		}
	}

	if claims["iat"] != nil || claims["exp"] != nil {
		return nil, errors.New("sasl.jaas.config: the claims iat and exp are reserved; use unsecuredLoginLifetimeSeconds")
	}
	if claims[cmp.Or(login.Get("unsecuredLoginPrincipalClaimName"), "sub")] == nil {
		return nil, fmt.Errorf("OAUTHBEARER requires %s=%soauthbearer.OAuthBearerLoginCallbackHandler, "+
			"or unsecuredLoginStringClaim_sub in sasl.jaas.config", loginHandlerKey, securityPackage)
	}

	return func(context.Context) (string, error) {
		token := jwt.NewWithClaims(jwt.SigningMethodNone, withLifetime(claims, lifetime))
		return token.SignedString(jwt.UnsafeAllowNoneSignatureType)
	}, nil
}

func withLifetime(template jwt.MapClaims, lifetime time.Duration) jwt.MapClaims {
	claims := maps.Clone(template)
	now := time.Now()
	claims["iat"] = now.Unix()
	claims["exp"] = now.Add(lifetime).Unix()
	return claims
}

// assertions reads or signs the assertions of the jwt-bearer grant (RFC 7523, KIP-1139).
func assertions(p Properties) (tokenSource, error) {
	const prefix = "sasl.oauthbearer.assertion."
	if path := p.Get(prefix + "file"); path != "" {
		return fileTokens(path), nil
	}

	algorithm := strings.ToUpper(cmp.Or(p.Get(prefix+"algorithm"), "RS256"))
	if algorithm != "RS256" && algorithm != "ES256" {
		return nil, p.errorf(prefix+"algorithm", "expected RS256 or ES256")
	}

	lifetime, lifetimeErr := p.duration(prefix+"claim.exp.seconds", time.Second, 5*time.Minute)
	skew, skewErr := p.duration(prefix+"claim.nbf.seconds", time.Second, time.Minute)
	if err := cmp.Or(lifetimeErr, skewErr); err != nil {
		return nil, err
	}

	template := struct {
		Header  jwt.MapClaims
		Payload jwt.MapClaims
	}{Header: jwt.MapClaims{}, Payload: jwt.MapClaims{}}

	for _, name := range []string{"aud", "iss", "sub"} {
		if p.has(prefix + "claim." + name) {
			template.Payload[name] = p.Get(prefix + "claim." + name)
		}
	}

	if p.has(prefix + "template.file") {
		data, err := p.readFile(prefix+"template.file", readText)
		if err != nil {
			return nil, err
		}
		if json.Unmarshal(data, &template) != nil || template.Header == nil || template.Payload == nil {
			return nil, p.errorf(prefix+"template.file", "expected JSON with the objects header and payload")
		}
	}

	template.Header["alg"] = algorithm
	template.Header["typ"] = "JWT"
	return func(context.Context) (string, error) {
		text, err := p.readFile(prefix+"private.key.file", readText)
		if err != nil {
			return "", err
		}

		key, err := keystore.ParsePEMKey(string(text), p.Get(prefix+"private.key.passphrase"))
		if err != nil {
			return "", p.errorf(prefix+"private.key.file", "%w", err)
		}

		claims := withLifetime(template.Payload, lifetime)
		claims["nbf"] = time.Now().Add(-skew).Unix()
		if p.isTrue(prefix + "claim.jti.include") {
			claims["jti"] = uuid.NewString()
		}

		token := jwt.Token{Header: template.Header, Claims: claims, Method: jwt.GetSigningMethod(algorithm)}
		return token.SignedString(key)
	}, nil
}
