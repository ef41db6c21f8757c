package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/reprise-mq/reprise/broker/env"
)

// MaxListeners limits the addresses at which a node listens.
const MaxListeners = 8

// listen opens the listeners of a node, all or none. It fills in the advertised addresses that cfg
// leaves empty. registry is nil if the node offers no schema registry.
func listen(cfg *Config) (ports []net.Listener, registry net.Listener, err error) {
	if extra, told := len(cfg.ExtraListen), len(cfg.Node.ExtraAddresses); extra >= MaxListeners || told > 0 && told != extra {
		return nil, nil, fmt.Errorf("listen: %d extra listeners with %d advertised addresses; give up to %d, and an address for each or for none",
			extra, told, MaxListeners-1)
	}
	if secured := len(cfg.Security); secured > 0 && (secured != 1+len(cfg.ExtraListen) || cfg.RegistrySecurity >= secured) {
		return nil, nil, errors.New("listen: give a security for each listener or for none, and one of these to the schema registry")
	}
	bind := cfg.Bind
	if bind == nil {
		bind = Bind
	}
	var bound []string
	for _, address := range append([]string{cfg.Listen}, cfg.ExtraListen...) {
		l, err := bind(address)
		if err != nil {
			return nil, nil, errors.Join(err, closeAll(ports))
		}
		ports, bound = append(ports, l), append(bound, l.Addr().String())
	}
	if cfg.SchemaRegistry != "" {
		registry, err = bind(cfg.SchemaRegistry)
		if err != nil {
			return nil, nil, errors.Join(fmt.Errorf("schema registry: %w", err), closeAll(ports))
		}
	}
	for i := 1; i < len(ports); i++ {
		ports[i] = hold(ports[i], cfg.Admit)
	}
	if registry != nil {
		registry = hold(registry, cfg.Admit)
	}
	if cfg.Node.Address == "" {
		cfg.Node.Address = env.Endpoint(bound[0])
	}
	if len(cfg.Node.ExtraAddresses) == 0 {
		cfg.Node.ExtraAddresses = bound[1:]
	}
	return ports, registry, nil
}

// heldListener leaves connections in the kernel's queue until admit is closed.
type heldListener struct {
	net.Listener
	admit  <-chan struct{}
	closed context.Context
	close  context.CancelFunc
}

// hold returns l itself if admit is nil.
func hold(l net.Listener, admit <-chan struct{}) net.Listener {
	if admit == nil {
		return l
	}
	closed, close := context.WithCancel(context.Background())
	return &heldListener{Listener: l, admit: admit, closed: closed, close: close}
}

func (l *heldListener) Accept() (net.Conn, error) {
	select {
	case <-l.admit:
		return l.Listener.Accept()
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

func (l *heldListener) Close() error {
	l.close()
	return l.Listener.Close()
}

func closeAll(ports []net.Listener) (err error) {
	for _, l := range ports {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}

// Bind listens at a HOST:PORT. Its error says why it cannot, and suggests a remedy.
func Bind(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("listen at %s: %w: another process is using the port; stop that one, or choose another port", address, syscall.EADDRINUSE)
	}
	if err != nil {
		return nil, fmt.Errorf("listen: %w; choose an address of this machine", err)
	}
	return l, nil
}
