// Package scripts has the Lua scripts that all clients of tenure run. It is no part of the API, and is
// public only because a Go package cannot embed files from outside its directory.
package scripts

import "embed"

// Files has NAME.lua for each script.
//
//go:embed *.lua
var Files embed.FS
