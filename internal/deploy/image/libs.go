package image

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
)

// extractJars extracts the files that package libs needs: everything below dirs, and every other jar.
func extractJars(files *tartree.Stack, config v1.Config, dirs []string, temp string) (libs.Base, error) {
	tree := files.Tree
	base := libs.Base{Tree: tree, Files: map[string]string{}, Dirs: dirs, Env: config.Env, Root: "/", Temp: temp}
	wanted := map[string]bool{}
	for _, dir := range dirs {
		sources, err := tree.Files(dir)
		if err != nil {
			return base, err
		}
		for _, source := range sources {
			wanted[source] = true
		}
		wanted[tree.Resolve(libs.LicenseFile(dir))] = true

		base.Homes = append(base.Homes, dir)
		if home := path.Dir(dir); tree[tree.Resolve(path.Join(home, serverScript))] != nil {
			base.Homes = append(base.Homes, home)
		}
	}

	for name := range tree {
		if libs.IsJar(name) {
			wanted[tree.Resolve(name)] = true
		}
	}

	for name, h := range tree {
		if !wanted[name] || h.Typeflag != tar.TypeReg {
			continue
		}
		file, err := files.Extract(name)
		if err != nil {
			return base, err
		}
		base.Files[name] = file
	}
	return base, nil
}

// Extracted is an image whose jars are on disk.
type Extracted struct {
	libs.Base
	// JDK is the version of the JDK that the image claims to be built with, or "".
	JDK string
	// Command is the image's entry point, followed by its default arguments.
	Command []string
	// Additions are those that the image declares. AdditionsErr is set if it does not have exactly these.
	Additions    Additions
	AdditionsErr error
}

// Extract copies the jars of an image into temp, and finds the directories from which its brokers load them.
func Extract(ctx context.Context, img v1.Image, temp string) (Extracted, error) {
	file, err := img.ConfigFile()
	if err != nil {
		return Extracted{}, err
	}
	files, err := unpack(ctx, img, temp)
	if err != nil {
		return Extracted{}, err
	}
	defer files.Close()

	dirs := libs.ScriptLibs(files.Tree)
	if len(dirs) == 0 {
		for _, core := range libs.CoreJars(files.Tree) {
			dirs = append(dirs, files.Tree.Resolve(path.Dir(core)))
		}
	}
	if len(dirs) == 0 {
		return Extracted{}, refusef("the image contains no Kafka jars")
	}

	config := file.Config
	found := Extracted{JDK: config.Labels[jdkLabel], Command: slices.Concat(config.Entrypoint, config.Cmd)}
	found.Additions, found.AdditionsErr = checkAdditions(files, config)
	found.Base, err = extractJars(files, config, slices.Compact(dirs), temp)
	return found, err
}

// staleCDSArchives returns the class data sharing archives that reference a changed jar.
func staleCDSArchives(files *tartree.Stack, changed []string) (stale []string, err error) {
	for name, h := range files.Tree {
		if path.Ext(name) != ".jsa" || h.Typeflag != tar.TypeReg {
			continue
		}
		isStale, err := containsAny(files.Open(name), changed)
		if err != nil {
			return nil, err
		}
		if isStale {
			stale = append(stale, name)
		}
	}
	slices.Sort(stale)
	return stale, nil
}

// containsAny reports whether the stream contains any of words.
func containsAny(text io.Reader, words []string) (bool, error) {
	const overlap = 255 // the longest file name (NAME_MAX), so that a name that spans two reads is found
	buffer := make([]byte, 1<<20)
	kept := 0
	for {
		n, err := io.ReadFull(text, buffer[kept:])
		seen := string(buffer[:kept+n])
		for _, w := range words {
			if strings.Contains(seen, w) {
				return true, nil
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		kept = copy(buffer, buffer[len(buffer)-overlap:])
	}
}
