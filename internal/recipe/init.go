package recipe

import (
	"cmp"
	_ "embed"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"text/template"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream/versions"
)

// Start holds the choices for a first recipe. Each has a default.
type Start struct {
	Kafka, Base string
	Platforms   []string
	Push        []string
}

//go:embed init.yaml.tmpl
var initText string

var initTemplate = template.Must(template.New("").Funcs(template.FuncMap{"quote": yamlScalar}).Parse(initText))

func yamlScalar(value string) (string, error) {
	text, err := yaml.Marshal(value)
	return strings.TrimSpace(string(text)), err
}

// Init writes a first recipe. It refuses to replace a file, and to write a recipe that [Read] would not accept.
func Init(file string, start Start, matrix *versions.Matrix) error {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, errkind.Refused.Errorf("%s exists; edit it, or choose another name with --file", file))
	}

	start.Kafka = cmp.Or(start.Kafka, matrix.Releases[len(matrix.Releases)-1].String())
	target, err := matrix.Target(start.Kafka, versions.Variant{})
	if err != nil {
		return err
	}
	start.Kafka = target.Release.String()
	start.Base = cmp.Or(start.Base, target.UpstreamImage())
	if start.Base == "" {
		return errkind.Invalid.Errorf("upstream has no image of Kafka %s; pass one with --base", start.Kafka)
	}

	version := regexp.MustCompile(`(^|[^\d.])` + regexp.QuoteMeta(start.Kafka) + `($|[^\d])`)
	withVariable := func(name string, _ int) string {
		// The host may be an address such as 10.4.1.0, so only the last part of the name is searched.
		last := strings.LastIndex(name, "/") + 1
		return name[:last] + version.ReplaceAllString(name[last:], "${1}$"+kafkaVariable+"${2}")
	}
	start.Base, start.Push = withVariable(start.Base, 0), lo.Map(start.Push, withVariable)

	var text strings.Builder
	if err := initTemplate.Execute(&text, start); err != nil {
		return err
	}
	if _, err := parse(file, []byte(text.String()), matrix); err != nil {
		return err
	}
	return outdir.WriteFile(file, []byte(text.String()))
}
