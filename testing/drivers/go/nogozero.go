//go:build nogozero

package main

// A program that only links go-zero samples the processors four times a second. In a crowd of processes, that
// slows the whole host, so the other libraries get a build without it.

import (
	"errors"
	"time"
)

func goZeroLocks(string, time.Duration) (func(key string) lock, error) {
	return nil, errors.New("this build lacks go-zero; build it without the tag nogozero")
}
