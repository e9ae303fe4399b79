package testserver

// What the tests need from the host, and what happens without it.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
)

// oldestVersion is the first major version with all commands and settings that the tests use.
const oldestVersion = 7

var findProgram = sync.OnceValues(searchProgram)

// searchProgram returns the absolute path of the server's program.
func searchProgram() (string, error) {
	names := []string{"redis-server", "valkey-server"}
	if named := os.Getenv("TENURE_TEST_SERVER"); named != "" {
		names = []string{named}
	}
	var problems string
	for _, name := range names {
		path, err := checkProgram(name)
		if err == nil {
			return path, nil
		}
		problems += "\n  " + err.Error()
	}
	return "", fmt.Errorf("the tests need redis-server or valkey-server, version %d or later: "+
		"put one into PATH, or name it in TENURE_TEST_SERVER%s", oldestVersion, problems)
}

func checkProgram(name string) (path string, err error) {
	path, err = exec.LookPath(name)
	if err != nil {
		return "", err
	}
	printed, err := exec.Command(path, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", path, err)
	}
	version := regexp.MustCompile(` v=((\d+)\S*)`).FindStringSubmatch(string(printed))
	if version == nil {
		return "", fmt.Errorf("%s reports no version", path)
	}
	if major, _ := strconv.Atoi(version[2]); major < oldestVersion {
		return "", fmt.Errorf("%s has the version %s", path, version[1])
	}
	return filepath.Abs(path)
}

// RequireProgram is for TestMain. Without a server's program, it ends the process with one message,
// instead of one for each test.
func RequireProgram() {
	_, err := findProgram()
	exitOn(err)
}

// exitOn ends the process if there is an error. The supervisors then stop the servers.
func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// Missing ends a test that needs more than the host has. Plain `go test` skips the test.
// `cargo xtask` sets TENURE_TEST_NO_SKIPS, with which the test fails.
func Missing(t testing.TB, need string) {
	t.Helper()
	if os.Getenv("TENURE_TEST_NO_SKIPS") != "" {
		t.Fatal("this test needs " + need)
	}
	t.Skip("this test needs " + need)
}
