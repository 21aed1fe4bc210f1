package host

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
)

// Published is what a lock knows about the jars that a Kafka home may have.
type Published struct {
	// Release is the version that Kafka's jars must have.
	Release string
	Kafka   Stock
	// Libraries has the hex SHA-256 of all other jars, by file name. Two Maven groups can publish the same name.
	Libraries map[string][]string
	// Required has the file names of the Kafka jars that a broker needs. Under another name, one of them would pass for
	// an unknown library.
	Required []string
}

// Verdict describes the files of a libs directory that has passed [Verify], by name.
type Verdict struct {
	// Genuine has the jars that are the bundle's, or published ones.
	Genuine []string
	// Rebuilt has the genuine jars that are another build of a Kafka jar, as in upstream's distribution. The lock has
	// only the digest of their classes.
	Rebuilt []string
	// ClassPath has the URLs that each jar adds to the class path.
	ClassPath map[string][]string
}

// DeclaredPatch returns the patch that the jars of home claim to have, or nil.
func DeclaredPatch(home string) (*Patch, error) {
	h, err := Open(home)
	if err != nil {
		return nil, err
	}
	defer h.Close()

	if err := h.scan(); err != nil {
		return nil, err
	}
	for _, f := range h.files {
		if f.patch != nil {
			return f.patch, nil
		}
	}
	return nil, nil
}

// Verify checks that home has the jars of b, that every jar with a published name has the published content, and that
// no other file has Kafka's classes. If b is nil, the jars that declare a patch are not compared with anything. A
// mismatch is an [errkind.Integrity] error. home and origin are as for [CheckCompatible].
func Verify(home, origin string, b *bundle.Bundle, published Published) (Verdict, error) {
	h, err := Open(home)
	if err != nil {
		return Verdict{}, err
	}
	defer h.Close()

	if err := h.scan(); err != nil {
		return Verdict{}, err
	}

	verdict := Verdict{ClassPath: map[string][]string{}}
	problems := []error{h.checkRelease(published)}
	for _, f := range h.files {
		if err := h.verifyFile(&f, published, &verdict); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", h.path(f.name), err))
		}
	}
	if b != nil {
		problems = append(problems, h.checkInstalled(b))
	}

	if err := errors.Join(problems...); err != nil {
		return Verdict{}, errkind.Integrity.Errorf("%s", strings.ReplaceAll(err.Error(), h.Libs, origin))
	}
	return verdict, nil
}

var kafkaClass = regexp.MustCompile(`^(org/apache/)?kafka/`)

// checkRelease verifies that Kafka's jars are complete, have the release's classes, and are the only ones with them.
func (h *Home) checkRelease(published Published) error {
	for _, name := range published.Required {
		if h.file(name) == nil {
			return fmt.Errorf("there is no %s, which brokers need", h.path(name))
		}
	}

	report := Report{Release: published.Release}
	report.checkStock(h, published.Kafka)
	for _, finding := range report.Findings {
		if finding.Severity != Note {
			return fmt.Errorf("%s: %s; %s", h.Libs, finding.Text, finding.Remedy)
		}
	}

	for _, f := range h.files {
		if _, isKafka := published.Kafka[f.name]; !isKafka {
			continue
		}

		classes := slices.Collect(maps.Keys(f.classes))
		classes = slices.DeleteFunc(classes, func(class string) bool { return !kafkaClass.MatchString(class) })
		for _, other := range h.filesWith(classes...) {
			if _, isKafka := published.Kafka[other.name]; !isKafka {
				return fmt.Errorf("%s also has classes of %s, and may shadow them; remove it", h.path(other.name), f.name)
			}
		}
	}
	return nil
}

func (h *Home) verifyFile(f *libFile, published Published, verdict *Verdict) error {
	stock, isKafka := published.Kafka[f.name]
	digests, isLibrary := published.Libraries[f.name]
	switch {
	case f.readErr != nil:
		return f.readErr
	case f.directory && (isKafka || isLibrary):
		return errors.New("it is a directory, and not the published jar")
	case f.directory:
		return nil
	}

	sum, err := h.digest(f.name)
	if err != nil {
		return err
	}
	if isLibrary && !slices.Contains(digests, sum) {
		return fmt.Errorf("it is not the published jar: expected SHA-256 %s, found %s; find out who changed it",
			strings.Join(digests, " or "), sum)
	}

	isPatched := f.patch != nil
	if isKafka && !isPatched && sum != stock.File {
		if err := h.openJar(f.name, checkResources); err != nil {
			return err
		}
		verdict.Rebuilt = append(verdict.Rebuilt, f.name)
	}
	if isKafka || isLibrary || isPatched {
		verdict.Genuine = append(verdict.Genuine, f.name)
	}

	return h.inspect(f, func(j jar.Reader) (err error) {
		verdict.ClassPath[f.name], err = jar.ClassPath(j)
		return err
	})
}

var (
	// activeResource matches what libraries load from any jar and then run or obey: native code, and Log4j's settings.
	activeResource  = regexp.MustCompile(`(?i)\.(so|dylib|jnilib|dll)$|^log4j|Log4j2Plugins\.dat$`)
	serviceProvider = regexp.MustCompile(`(?:^|[\r\n])[\x00- ]*([^#\x00- ]+)`)
)

// checkResources refuses the resources of a Kafka jar that would run code other than the jar's own classes.
func checkResources(j *jar.Jar) error {
	for _, name := range jar.Files(j) {
		if activeResource.MatchString(multiReleasePrefix.ReplaceAllString(name, "")) {
			return fmt.Errorf("it has %s, which the release's jar does not; find out who changed it", name)
		}
		if path.Dir(name) != "META-INF/services" {
			continue
		}

		text, err := j.Read(name)
		if err != nil {
			return err
		}
		for _, match := range serviceProvider.FindAllStringSubmatch(string(text), -1) {
			if class := match[1]; !j.Has(strings.ReplaceAll(class, ".", "/") + ".class") {
				return fmt.Errorf("%s names %q, which is not a class of this jar; find out who changed it", name, class)
			}
		}
	}
	return nil
}
