// Command detvet is the project's own linter. It checks determinism, so that a seed always means
// the same run, and readability: import layers and docs. It leaves out what vet and
// staticcheck already check.
//
//	go run ./cmd/detvet ./...
//
// The rules are in package rules; "go test ./cmd/detvet" runs them over the whole module.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"

	"github.com/reprise-mq/reprise/cmd/detvet/rules"
)

func main() { multichecker.Main(rules.All()...) }
