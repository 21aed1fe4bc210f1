package maven

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Project is a set of artifacts whose transitive dependencies Maven resolves together.
type Project struct {
	// Name is a directory name, unique in one call.
	Name  string
	Roots []Coordinates
	// Exclude lists group:artifact pairs to omit, along with their dependencies.
	Exclude []string
}

type exclusion struct {
	Group    string `xml:"groupId"`
	Artifact string `xml:"artifactId"`
}

type dependency struct {
	Group      string      `xml:"groupId"`
	Artifact   string      `xml:"artifactId"`
	Version    string      `xml:"version"`
	Type       string      `xml:"type"`
	Classifier string      `xml:"classifier,omitempty"`
	Exclusions []exclusion `xml:"exclusions>exclusion,omitempty"`
}

type project struct {
	XMLName      xml.Name     `xml:"project"`
	ModelVersion string       `xml:"modelVersion"`
	Group        string       `xml:"groupId"`
	Artifact     string       `xml:"artifactId"`
	Version      string       `xml:"version"`
	Packaging    string       `xml:"packaging"`
	Modules      []string     `xml:"modules>module,omitempty"`
	Dependencies []dependency `xml:"dependencies>dependency,omitempty"`
}

func newProject(name string) project {
	return project{ModelVersion: "4.0.0", Group: "observer-patch", Artifact: name, Version: "1", Packaging: "pom"}
}

// resolveClasspaths returns the class path of each project, by name. One mvn run resolves them as separate modules, so
// dependency mediation never crosses projects.
func (r *Resolver) resolveClasspaths(
	ctx context.Context, dir string, projects []Project,
) (map[string][]Coordinates, error) {
	parent := newProject("closures")
	for _, p := range projects {
		module := newProject(p.Name)
		for _, root := range p.Roots {
			d := dependency{
				Group:      root.Group,
				Artifact:   root.Artifact,
				Version:    root.Version,
				Type:       root.Ext(),
				Classifier: root.Classifier,
			}

			for _, e := range p.Exclude {
				group, artifact, _ := strings.Cut(e, ":")
				d.Exclusions = append(d.Exclusions, exclusion{Group: group, Artifact: artifact})
			}
			module.Dependencies = append(module.Dependencies, d)
		}

		if err := writePOM(filepath.Join(dir, p.Name), module); err != nil {
			return nil, err
		}
		parent.Modules = append(parent.Modules, p.Name)
	}

	if err := writePOM(dir, parent); err != nil {
		return nil, err
	}

	if err := r.run(ctx, dir, nil); err != nil {
		return nil, fmt.Errorf("resolve the dependencies of %d projects: %w", len(projects), err)
	}

	out := map[string][]Coordinates{}
	for _, p := range projects {
		classpath, _, err := readResolved(filepath.Join(dir, p.Name))
		if err != nil {
			return nil, fmt.Errorf("class path of %s: %w", p.Name, err)
		}
		out[p.Name] = classpath
	}
	return out, nil
}

func writePOM(dir string, p project) error {
	text, err := xml.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "pom.xml"), text, 0o644)
}
