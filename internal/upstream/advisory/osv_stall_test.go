package advisory

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/stall"
)

type silentServer struct{}

func (silentServer) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestQueryOfASilentServerIsCanceled(t *testing.T) {
	original := http.DefaultTransport
	http.DefaultTransport = silentServer{}
	t.Cleanup(func() { http.DefaultTransport = original })

	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), queryTimeout)
		defer cancel()
		_, err := queryPage(ctx, "http://osv.example", nil)
		require.ErrorIs(t, err, stall.ErrStalled)
	})
}
