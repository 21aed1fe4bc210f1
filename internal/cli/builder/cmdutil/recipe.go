package cmdutil

import (
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
)

// RecipeFlags select a recipe (the YAML file that describes a build) and configure how Kafka's sources are downloaded.
type RecipeFlags struct {
	File   string
	source SourceFlags
}

// AddFlags registers --file, --git-url and --offline.
func (r *RecipeFlags) AddFlags(cmd *cobra.Command) {
	cmd.Annotations = map[string]string{cli.ReadsRecipe: ""}
	f := cmd.Flags()
	f.StringVarP(&r.File, "file", "f", recipe.DefaultFile, "path of the recipe file")
	f.StringVar(&r.source.GitURL, "git-url", "", "URL or path of Kafka's git repository")
	f.BoolVar(&r.source.Offline, "offline", false,
		"take sources and libraries only from the cache and the local Maven repository")
}

// Open reads the recipe and returns it with a build pipeline that uses the recipe's sources and patches.
func (r *RecipeFlags) Open(env *Env) (*recipe.Project, error) {
	matrix, err := env.Matrix()
	if err != nil {
		return nil, err
	}
	project := &recipe.Project{Progress: env.Err}
	if project.Recipe, err = recipe.Read(r.File, matrix); err != nil {
		return nil, err
	}
	if project.Advisories, err = env.Advisories(); err != nil {
		return nil, err
	}

	r.source.Policy = project.Recipe.Policy()
	r.source.ExtraPatches = project.Recipe.PatchFiles()
	if project.Pipeline, err = r.source.NewPipeline(env); err != nil {
		return nil, err
	}
	project.Pipeline.Reuse = true
	project.Pipeline.Outputs, err = bundle.ReadOutputs(env.Data)
	return project, err
}
