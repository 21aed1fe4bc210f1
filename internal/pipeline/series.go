package pipeline

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/safefs/outdir"
)

// SeriesPatch describes a file that [Build.WriteSeries] has written.
type SeriesPatch struct {
	// File is the name in the directory of the series, such as "0001-observers.patch".
	File    string `json:"file"`
	Subject string `json:"subject"`
	patch.Summary
}

// WriteSeries writes the changes of [Build.SourceDiff] to dir as numbered patches for git am, and returns them in
// order. It replaces an earlier series, and refuses a directory with other files. On error, dir is left unchanged.
// The Apply stage must have run, without a custom patch.
func (b *Build) WriteSeries(ctx context.Context, dir string) ([]SeriesPatch, error) {
	commits, err := b.Plan.Commits(b.Source.FS, b.config.Catalog)
	if err != nil {
		return nil, err
	}

	// The commit that marks the jars as patched comes last, so that jars built from only part of the series are not
	// marked.
	commits = append(commits, patch.Commit{
		Name:    "notice",
		Subject: "Mark the jars as modified",
		Message: "Each patched jar gets a notice that lists the changed files, and a\n" +
			"properties file that identifies the patch. No code changes.",
		Tree: patch.Tree{}.With(b.TreeResources()),
	})
	note := fmt.Sprintf("observer-patch for Apache Kafka %s, mode %s, %s profile. Every prefix of the series builds.",
		b.Target.Release, b.Target.Mode, b.Target.Profile)

	var written []SeriesPatch
	mayReplace := func() error { return requireOnlySeries(dir) }
	err = outdir.Write(ctx, dir, mayReplace, func(tmp string) error {
		for i, commit := range commits {
			mail, err := commit.Mail(i+1, len(commits), note)
			if err != nil {
				return err
			}

			name := fmt.Sprintf("%04d-%s.patch", i+1, commit.Name)
			if err := os.WriteFile(filepath.Join(tmp, name), mail, 0o644); err != nil {
				return err
			}
			written = append(written, SeriesPatch{File: name, Subject: commit.Subject, Summary: commit.Tree.Summary()})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return written, nil
}

func requireOnlySeries(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if !outdir.IsTemp(entry) && !isSeriesPatch(dir, entry) {
			return errkind.Refused.Errorf(
				"output %s: %s is not a patch of an earlier series; move it away, or choose another directory with --out",
				dir, entry.Name())
		}
	}
	return nil
}

func isSeriesPatch(dir string, entry fs.DirEntry) bool {
	if !entry.Type().IsRegular() || filepath.Ext(entry.Name()) != ".patch" {
		return false
	}
	text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
	return err == nil && bytes.HasPrefix(text, []byte(patch.MailPrefix))
}
