// Command fakekafka serves a simulated cluster for ci/bench: non-empty partitions with three full replicas and one
// observer each. It prints the bootstrap servers and exits when stdin is closed.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"

	"observer-patch/test/fakekafka"
)

func main() {
	topics := flag.Int("topics", 1000, "number of topics")
	partitions := flag.Int("partitions", 100, "partitions per topic")
	flag.Parse()

	c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c", "d"}, ELR: true})
	c.SetDefault("observer.broker.ids", "4")
	var assignments [][]int32
	for i := range int32(*partitions) {
		assignments = append(assignments, []int32{i%3 + 1, (i+1)%3 + 1, (i+2)%3 + 1, 4})
	}
	for i := range *topics {
		name := fmt.Sprintf("topic-%04d", i)
		c.CreateAssigned(name, assignments...)
		c.Write(name, 2)
	}
	// After a rolling restart the last records are from an earlier leader epoch, as on idle partitions in production.
	for _, id := range []int32{1, 2, 3} {
		c.Stop(id)
		c.Start(id)
	}
	bootstrap, err := c.Listen(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(bootstrap)
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
}
