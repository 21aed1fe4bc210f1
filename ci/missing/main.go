// Command missing prints "jdk" and "gradle", one per line, if observer-patch would not find them on this machine.
// ci/prerequisites runs it, so that the script needs no search of its own.
package main

import (
	"context"
	"fmt"
	"testing/fstest"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/upstream/source"
)

func main() {
	everyKafka := toolchain.JDKRequirement{Scalac: toolchain.OldestScalac}
	if _, err := toolchain.FindJDK(everyKafka); err != nil {
		fmt.Println("jdk")
	}

	generatedBuild := gradle.Compiler{Tree: &source.Tree{FS: fstest.MapFS{}}}
	jdk, err := generatedBuild.FindJDK(everyKafka)
	if err != nil || generatedBuild.CheckInstallation(context.Background(), jdk) != nil {
		fmt.Println("gradle")
	}
}
