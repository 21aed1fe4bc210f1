package pipeline

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestProgressContinuesDuringSilentTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		b := &Build{}
		b.UseGradle(CrossCheck{Progress: func(status string) { lines = append(lines, status) }})

		progress := b.startProgress()
		time.Sleep(25 * time.Second)
		progress.show(":core:compileScala")
		time.Sleep(45 * time.Second)
		progress.stop()
		time.Sleep(time.Hour)

		assert.Equal(t, []string{
			"for 20s, Gradle: no task yet",
			"for 25s, Gradle: :core:compileScala",
			"for 45s, Gradle: :core:compileScala",
			"for 1m5s, Gradle: :core:compileScala",
		}, lines)
	})
}
