package clients

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
)

// library is a client in Go. Its methods are the commands of a driver. They run in a process of the
// test binary, with the library's name in libraryVariable.
type library interface {
	produce(ctx context.Context, brokers []string) error
	consume(ctx context.Context, brokers []string) error
	seek(ctx context.Context, brokers []string, timestamp int64) error
	idempotent() bool
}

const libraryVariable = "CLIENT_LIBRARY"

var libraries = map[string]library{
	"franz-go":          franzGo{},
	"franz-go-kip-848":  franzGo{kip848: true},
	"sarama":            saramaClient{},
	"sarama-idempotent": saramaClient{newest: true},
	"kafka-go":          kafkaGo{},
}

func libraryDriver(name string) driver {
	d := programDriver(libraryVariable+"="+name, os.Args[0])
	d.idempotent = libraries[name].idempotent()
	return d
}

// runLibrary is the main function of a programDriver. It returns the exit code.
func runLibrary(l library, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log.SetFlags(log.Lmicroseconds)
	var err error
	switch brokers := strings.Split(args[1], ","); args[0] {
	case "produce":
		err = l.produce(ctx, brokers)
	case "consume":
		err = l.consume(ctx, brokers)
	case "work":
		err = l.(franzGo).work(ctx, brokers)
	case "seek":
		var timestamp int64
		if timestamp, err = strconv.ParseInt(args[2], 10, 64); err == nil {
			err = l.seek(ctx, brokers, timestamp)
		}
	}
	if err != nil {
		log.Print(err)
		return 1
	}
	return 0
}

// inputRecords yields the records of a producer's standard input.
func inputRecords(yield func(record) bool) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		r := record{headers: headerKey + "=" + headerValue}
		if _, err := fmt.Sscan(lines.Text(), &r.timestamp, &r.key, &r.value); err != nil {
			log.Fatal(err)
		}
		if !yield(r) {
			return
		}
	}
}
