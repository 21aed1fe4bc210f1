// This test checks how long Wait waits for simulated load averages.

package idle

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestWait(t *testing.T) {
	const never = 24 * time.Hour
	for _, tc := range []struct {
		name        string
		busyFor     time.Duration
		cancelAfter time.Duration
		wantWait    time.Duration
		wantErr     bool
	}{
		{name: "an idle machine", cancelAfter: never},
		{name: "a machine that becomes idle", busyFor: time.Minute, cancelAfter: never, wantWait: time.Minute},
		{name: "a machine that stays busy", busyFor: never, cancelAfter: never, wantWait: timeout, wantErr: true},
		{name: "an interruption", busyFor: never, cancelAfter: time.Second, wantWait: time.Second, wantErr: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				readLoad := func() (float64, error) {
					if time.Since(start) < tc.busyFor {
						return 17.8, nil
					}
					return 0.3, nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), tc.cancelAfter)
				defer cancel()

				err := wait(ctx, slog.New(slog.DiscardHandler), readLoad, 1)
				assert.Equal(t, tc.wantErr, err != nil, err)
				assert.Equal(t, tc.wantWait, time.Since(start))
			})
		})
	}
}
