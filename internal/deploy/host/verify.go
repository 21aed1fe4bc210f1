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

// Published holds the digests of the Kafka jars and third-party jars as they were published to Maven. The digests come
// from versions.lock.
type Published struct {
	// Release is the version that Kafka's jars must have.
	Release string
	Kafka   Stock
	// Libraries maps the file name of each third-party jar to its hex SHA-256. A name can have several digests, because
	// two Maven groups can publish the same file name.
	Libraries map[string][]string
	// Required lists the file names of the Kafka jars that a broker needs. They must be present, because a renamed Kafka
	// jar would be treated as an unknown library and go unchecked.
	Required []string
}

// Verdict is the result of a successful [Verify]. It identifies jars by their file names in libs.
type Verdict struct {
	// Genuine lists the jars that match the bundle or a published jar.
	Genuine []string
	// Rebuilt lists the Kafka jars in Genuine that contain the published classes, but are not byte-identical to the
	// published jars. This is normal, because upstream builds the jars a second time for its tarball. Only the classes in
	// these jars can be compared, and not the other entries.
	Rebuilt []string
	// ClassPath maps each jar to the URLs that it adds to the class path.
	ClassPath map[string][]string
}

// DeclaredPatch returns the patch recorded in the jars of home, or nil if no jar is marked as patched. It does not
// verify the jars.
func DeclaredPatch(home string) (*Patch, error) {
	h, err := openAndScan(home)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	for _, f := range h.files {
		if f.patch != nil {
			return f.patch, nil
		}
	}
	return nil, nil
}

// Verify checks that home contains the patched jars of b, that every jar with a published file name has the published
// content, and that no other file contains Kafka's classes. If b is nil, jars that are marked as patched are not
// compared with anything. A mismatch is an [errkind.Integrity] error.
//
// home is a temporary copy of a Kafka home from an image or tarball. origin is the original path of its libs directory,
// for error messages.
func Verify(home, origin string, b *bundle.Bundle, published Published) (Verdict, error) {
	h, err := openAndScan(home)
	if err != nil {
		return Verdict{}, err
	}
	defer h.Close()

	verdict := Verdict{ClassPath: map[string][]string{}}
	problems := []error{h.checkKafkaJars(published)}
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

// checkKafkaJars verifies that no required Kafka jar is missing, that the unpatched Kafka jars contain the published
// classes, and that no other jar contains Kafka's classes.
func (h *Home) checkKafkaJars(published Published) error {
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
				return fmt.Errorf("%s also contains classes of %s, and may shadow them; remove it", h.path(other.name), f.name)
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
	// activeResource matches native code and Log4j configuration, which libraries load from any jar on the class path.
	activeResource  = regexp.MustCompile(`(?i)\.(so|dylib|jnilib|dll)$|^log4j|Log4j2Plugins\.dat$`)
	serviceProvider = regexp.MustCompile(`(?:^|[\r\n])[\x00- ]*([^#\x00- ]+)`)
)

// checkResources returns an error if a Kafka jar contains a resource that could run code other than the jar's own
// classes.
func checkResources(j *jar.Jar) error {
	for _, name := range jar.Files(j) {
		if activeResource.MatchString(multiReleasePrefix.ReplaceAllString(name, "")) {
			return fmt.Errorf("it contains %s, which is not in the published jar; find out who changed it", name)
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
				return fmt.Errorf("%s refers to %q, which is not a class of this jar; find out who changed it", name, class)
			}
		}
	}
	return nil
}
