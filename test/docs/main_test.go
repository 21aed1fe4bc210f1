package docs_test

import (
	"log"
	"os"
	"testing"
)

// TestMain lets the tests name files as the pages do, from the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
