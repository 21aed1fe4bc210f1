package localkafka

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

// Distribution holds what is needed to run a cluster: the jars of one Kafka version, and a JDK.
type Distribution struct {
	// Stock is the class path of unpatched Kafka, including Kafka's tools and a logging library.
	Stock []string
	// Patched is like Stock, but the patched jars of a bundle (the output of 'observer-patch apply') replace the published
	// jars of the same name.
	Patched []string
	JDK     toolchain.JDK
}

// StockDistribution returns the published jars of a target, downloading those that are not cached. Patched is nil.
// An empty jdkHome selects the JDK that would build the target.
func StockDistribution(
	ctx context.Context, client *upstream.Client, target versions.Target, jdkHome string,
) (Distribution, error) {
	artifacts, err := client.Artifacts(ctx, target.Release, "lab/"+target.Scala)
	if err != nil {
		return Distribution{}, err
	}
	var d Distribution
	for _, a := range artifacts {
		d.Stock = append(d.Stock, a.Path)
	}
	locked, err := client.Pins(ctx, target.Release)
	if err != nil {
		return Distribution{}, err
	}
	d.JDK, err = toolchain.FindJDK(toolchain.JDKRequirement{
		Oldest:     locked.Javac,
		Scalac:     locked.Scalac[target.Scala],
		Home:       jdkHome,
		AnyVersion: jdkHome != "",
	})
	return d, err
}

// FindDistribution is like [StockDistribution], and adds the target's bundle from the directory dist. A missing
// bundle is an [errkind.Invalid] error, and is reported before anything is downloaded.
func FindDistribution(
	ctx context.Context, client *upstream.Client, target versions.Target, dist, jdkHome string,
) (Distribution, error) {
	bundle, err := findBundle(dist, target)
	if err != nil {
		return Distribution{}, err
	}
	return BundleDistribution(ctx, client, target, bundle, jdkHome)
}

// BundleDistribution is like [FindDistribution], for the bundle in the given directory.
func BundleDistribution(
	ctx context.Context, client *upstream.Client, target versions.Target, bundle, jdkHome string,
) (Distribution, error) {
	d, err := StockDistribution(ctx, client, target, jdkHome)
	if err != nil {
		return Distribution{}, err
	}
	d.Patched, err = overlay(d.Stock, bundle)
	return d, err
}

// findBundle returns the directory of the target's bundle in dist. It prefers a bundle that supports both KRaft and
// ZooKeeper, which 'apply' builds by default for Kafka 3.x.
func findBundle(dist string, target versions.Target) (string, error) {
	both := target
	both.Mode = versions.Both
	for _, candidate := range []versions.Target{both, target} {
		bundle := filepath.Join(dist, candidate.String())
		if _, err := os.Stat(bundle); !errors.Is(err, fs.ErrNotExist) {
			return bundle, err
		}
	}
	return "", errkind.Invalid.Errorf(
		"no bundle of %s in %s; build it with: "+
			"observer-patch apply --no-gradle --version %s --mode %s --profile %s --out %s",
		target, dist, target.Release, target.Mode, target.Profile, dist)
}

// overlay returns a copy of stock in which each jar in the bundle directory replaces the jar with the same file name.
// It ignores a jar that brokers do not load. It fails if a jar matches several entries, or if Kafka's core jar matches
// none.
func overlay(stock []string, bundle string) ([]string, error) {
	bundle, err := filepath.Abs(bundle) // nodes run in their own working directories
	if err != nil {
		return nil, fmt.Errorf("bundle: %w", err)
	}
	jars, err := filepath.Glob(filepath.Join(bundle, "*.jar"))
	if err != nil || len(jars) == 0 {
		return nil, fmt.Errorf("no jar in %s: expected a bundle that 'observer-patch apply' has written", bundle)
	}
	patched := slices.Clone(stock)
	for _, jar := range jars {
		replaced := 0
		for i, path := range stock {
			if filepath.Base(path) == filepath.Base(jar) {
				patched[i] = jar
				replaced++
			}
		}
		// A backport may add a jar that brokers do not load, such as that of Kafka Streams.
		if replaced > 1 || replaced == 0 && strings.HasPrefix(filepath.Base(jar), "kafka_2.") {
			return nil, fmt.Errorf("%s replaces %d of the published jars, expected 1", filepath.Base(jar), replaced)
		}
	}
	return patched, nil
}
