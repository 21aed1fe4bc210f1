package docs_test

import (
	"log"
	"os"
	"testing"
)

// TestMain changes to the repository root, so that the tests of the documentation can use paths relative to it.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
