//go:build !linux

package localcluster

import (
	"errors"
	"os"
)

func newNamespace() (*os.File, error) { return nil, errors.New("only Linux has network namespaces") }

func inNamespace(*os.File, func() error) error { return errors.ErrUnsupported }
