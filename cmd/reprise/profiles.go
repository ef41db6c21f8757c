package main

import (
	"net/http"
	"net/http/pprof"
)

// maxProfilers limits the connections to --pprof.
const maxProfilers = 8

// profiles serves Go's profiles. They have a port of their own, because other machines reach that of
// --monitor, and whoever asks for a profile can slow the node down.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
