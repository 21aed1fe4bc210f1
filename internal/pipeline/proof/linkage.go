package proof

import (
	"context"
	"fmt"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/linkage"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
)

// CheckLinkage verifies that the patched classes are binary compatible with the Kafka classes that are not
// recompiled. Otherwise a changed signature would compile, and then cause a LinkageError in the broker. An
// incompatibility is an [errkind.Drift] error. classpath must include the jars of the modules.
func CheckLinkage(ctx context.Context, modules []compile.Module, classpath []maven.Artifact) error {
	patch := linkage.Patch{Changes: map[string]jar.Changes{}}
	for _, m := range modules {
		patch.Changes[m.Jar.Path] = jar.Changes{Put: m.Patched.Classes, Remove: m.Removed}
	}
	for _, a := range classpath {
		if a.Coordinates.Group == "org.apache.kafka" {
			patch.Jars = append(patch.Jars, a.Path)
		} else {
			patch.Libraries = append(patch.Libraries, a.Path)
		}
	}

	report, err := linkage.CheckPatch(ctx, patch)
	if err != nil {
		return err
	}
	if len(report.Unreadable) > 0 {
		return fmt.Errorf("cannot check binary compatibility: unreadable classes in %s",
			strings.Join(report.Unreadable, ", "))
	}
	if len(report.Problems) == 0 {
		return nil
	}

	var lines strings.Builder
	for _, problem := range report.Problems {
		fmt.Fprintf(&lines, "  %s\n", problem)
	}
	return errkind.Drift.Errorf("the patch breaks binary compatibility:\n%s"+
		"Keep the old classes and members as accessible as they were, and give new methods a body. "+
		"If you cannot, build with Gradle: see 'observer-patch help build.md'", lines.String())
}
