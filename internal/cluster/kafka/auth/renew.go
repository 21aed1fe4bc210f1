package auth

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
)

// renewAfter is how long credentials are reused. Decrypting a key store takes too long to do it for every connection.
var renewAfter = 5 * time.Second

// renewing calls build, and returns a function that returns its result. If that result is older than renewAfter, the
// function first reads client.properties and calls build again. If that fails, for example because a file is only half
// written, it warns and keeps the previous result. The function is safe for concurrent use.
func renewing[T any](p Properties, warn func(string), build func(Properties) (T, error)) (func() T, error) {
	current, err := build(p)
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex
	built := time.Now()
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(built) < renewAfter {
			return current
		}

		var renewed T
		latest, err := p.reload()
		if err == nil {
			renewed, err = build(latest)
		}
		if err == nil {
			current = renewed
		} else {
			warn("keeping the previous credentials: " + err.Error())
		}
		built = time.Now()
		return current
	}, nil
}

// reload reads the properties again, unless they came from a pipe.
func (p Properties) reload() (Properties, error) {
	if p.path == "" {
		return p, nil
	}

	latest, err := Load(p.path)
	for _, key := range []string{"security.protocol", "sasl.mechanism"} {
		if err == nil && latest.Get(key) != p.Get(key) {
			err = errors.New(key + " has changed; restart the command")
		}
	}
	return latest, err
}

// LoginError reports that the client's side of a SASL exchange has failed, for example because no token is available.
// It does not wrap its cause, because a network error of a token endpoint or a KDC would look like one of the broker.
type LoginError struct{ reason string }

func (e *LoginError) Error() string { return e.reason }

// renewingMechanism logs in with the current credentials. Its errors are of type [*LoginError].
type renewingMechanism struct {
	name    string
	current func() sasl.Mechanism
	failed  atomic.Bool
}

func newRenewingMechanism(p Properties, warn func(string)) (_ sasl.Mechanism, err error) {
	m := &renewingMechanism{}
	var last sasl.Mechanism
	var settings, login Properties // what last was built from
	m.current, err = renewing(p, warn, func(p Properties) (sasl.Mechanism, error) {
		mechanism, err := saslMechanism(p, warn)
		if err != nil {
			return nil, err
		}

		// Keep a mechanism that works and whose settings are the same, because it may have cached a token.
		options, _ := loginOptions(p, mechanism.Name()) // saslMechanism has checked them
		same := maps.Equal(p.values, settings.values) && maps.Equal(options.values, login.values)
		if m.failed.Swap(false) || !same {
			last, settings, login = mechanism, p, options
		}
		return last, nil
	})
	if err != nil {
		return nil, err
	}

	m.name = last.Name()
	return m, nil
}

func (m *renewingMechanism) Name() string { return m.name }

func (m *renewingMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	session, message, err := m.current().Authenticate(ctx, host)
	if err != nil {
		m.failed.Store(true)
		return nil, nil, &LoginError{reason: err.Error()}
	}
	return loginSession{session}, message, nil
}

// loginSession converts the errors of a session to [*LoginError]. A broker rejects a token with a challenge.
type loginSession struct{ sasl.Session }

func (s loginSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if done, response, err = s.Session.Challenge(challenge); err != nil {
		err = &LoginError{reason: err.Error()}
	}
	return done, response, err
}
