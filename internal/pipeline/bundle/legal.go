package bundle

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/jar"
)

// Legal is what a library says about its license.
type Legal struct {
	// Name is the name of its license, or empty if that is unknown.
	Name string
	// Text and Notice are the contents of the LICENSE and NOTICE files in its jar, or empty.
	Text, Notice string
}

var legalFile = regexp.MustCompile(`(?i)^(?:META-INF/)?(LICENSE|NOTICE)(?:\.txt|\.md)?$`)

// ReadLegal returns the license of a library, given its jar.
func ReadLegal(l Library, j jar.Reader) (Legal, error) {
	names := l.ResolvedLicenses
	if len(names) == 0 {
		names = l.Licenses
	}
	if len(names) == 0 {
		names = lo.Without([]string{reviewedLicense(l.Coordinates)}, "")
	}
	texts := map[string][]string{}
	for _, entry := range j.Names() {
		if kind := legalFile.FindStringSubmatch(entry); kind != nil {
			text, err := j.Read(entry)
			if err != nil {
				return Legal{}, err
			}
			texts[strings.ToUpper(kind[1])] = append(texts[strings.ToUpper(kind[1])], strings.TrimSpace(string(text)))
		}
	}

	join := func(file string) string { return strings.Join(lo.Uniq(texts[file]), "\n\n") }
	return Legal{Name: strings.Join(names, ", "), Text: join(LicenseFile), Notice: join(NoticeFile)}, nil
}

func (r Replacement) newName() string { return path.Base(r.New.Name) }

// UpdateLicense returns the top-level LICENSE of a Kafka installation after a change of its libraries. Upstream lists
// each jar under its license; see [MetadataHints.AddLicenseFile]. The lines of the replaced jars are removed, and each
// new jar gets a section of its own. It keeps the old jar's pointer to the license's text, because many jars, such as
// zstd-jni, do not contain that text.
func UpdateLicense(base []byte, replacements []Replacement) []byte {
	stem := func(name string) string { return strings.TrimSuffix(path.Base(name), ".jar") }
	hints := NewMetadataHints()
	hints.AddLicenseFile(string(base))

	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(base))), func(line string) bool {
		listed := licensedJar.FindStringSubmatch(line)
		return listed != nil && slices.ContainsFunc(replacements, func(r Replacement) bool {
			return !r.IsAddition() && stem(r.Old.Name) == stem(listed[1])
		})
	})

	text := []byte(strings.Join(lines, ""))
	for _, r := range lo.UniqBy(replacements, Replacement.newName) {
		license := cmp.Or(r.Legal.Name, hints.licenses[stem(r.Old.Name)], "Unknown license")
		entry := stem(r.New.Name)
		if pointer := hints.licenseTexts[stem(r.Old.Name)]; pointer != "" {
			entry += ", see: " + pointer
		}
		text = fmt.Appendf(text, "\n%s\n%s\n\n- %s\n", strings.Repeat("-", 39), license, entry)
		// The file begins with the Apache License, so that need not be repeated.
		if r.Legal.Text != "" && !strings.HasPrefix(r.Legal.Text, "Apache License") {
			text = fmt.Appendf(text, "\n    %s\n", strings.ReplaceAll(r.Legal.Text, "\n", "\n    "))
		}
	}
	return text
}
