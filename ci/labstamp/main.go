// Command labstamp prints the linker flags that tell observer-lab its commit, and the digest of the code that its
// scenarios run. 'make build-lab' runs it in the root of the repository.
package main

import (
	"fmt"
	"log"

	"observer-patch/test/evidence/worktree"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("labstamp: ")

	digest, err := worktree.CodeDigest(".", "./test/robustness/lab")
	if err != nil {
		log.Fatal(err)
	}
	commit, err := worktree.ReadCommit(".")
	if err != nil {
		log.Printf("the commit is unknown, so observer-lab will refuse to write to evidence/: %v", err)
	}
	fmt.Printf("-X main.stamp=%s -X main.codeDigest=%s\n", string(commit), digest)
}
