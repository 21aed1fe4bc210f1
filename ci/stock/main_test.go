package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/upstream/release"
)

// Doctor reports a release that stock.lock lacks altogether, but would skip single jars silently.
func TestStockHasWholeReleases(t *testing.T) {
	text, err := os.ReadFile("../../versions.lock")
	require.NoError(t, err)
	lock, err := release.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	stock, err := host.ReadStock(os.DirFS("../.."))
	require.NoError(t, err)
	require.NotEmpty(t, stock)
	for _, a := range missingJars(lock, stock) {
		if stock["kafka-metadata-"+a.Coordinates.Version+".jar"] != "" {
			t.Fatalf("%s lacks %s; run 'make stock-lock'", host.StockFile, a.Coordinates.File())
		}
	}
}
