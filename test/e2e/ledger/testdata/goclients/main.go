// Command goclients runs the ledger's sarama and franz-go applications. See applications_test.go for the arguments and
// the behavior.
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const transferPause = 2 * time.Second

var (
	transferTopics = []string{"debits", "credits"}
	allTopics      = []string{"orders", "debits", "credits"}
)

type application struct {
	brokers []string
	dir     string
	name    string
	history *os.File
}

func main() {
	dir := os.Args[2]
	history, err := os.OpenFile(filepath.Join(dir, "history"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	for args := range slices.Chunk(os.Args[3:], 3) {
		a := application{brokers: strings.Split(os.Args[1], ","), dir: dir, name: args[2], history: history}
		go a.run(args[0], args[1])
	}
	select {}
}

func (a application) run(client, role string) {
	work, consume := a.franzTransfer, a.franzConsume
	if client == "sarama" {
		work, consume = a.saramaTransfer, a.saramaConsume
	}
	if role == "reader" {
		work = consume
	}
	for {
		a.log("failed", strings.ReplaceAll(work().Error(), "\n", " "))
		time.Sleep(time.Second)
	}
}

func (a application) newValue() string { return fmt.Sprint(a.name, ":", time.Now().UnixMilli()) }

func (a application) passGate(value string) {
	isClosed := func() bool {
		_, err := os.Stat(filepath.Join(a.dir, a.name+".gate"))
		return err == nil
	}
	if !isClosed() {
		return
	}
	a.log("waiting", value)
	for isClosed() {
		time.Sleep(20 * time.Millisecond)
	}
	a.log("released", value)
}

func (a application) log(kind string, details ...any) {
	if _, err := fmt.Fprintln(a.history, append([]any{time.Now().UnixMilli(), a.name, kind}, details...)...); err != nil {
		log.Fatal(err)
	}
}
