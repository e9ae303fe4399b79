package testserver

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// childVariable makes the test binary start a server, print its socket, and wait to be killed.
const childVariable = "TENURE_TEST_CHILD"

func TestMain(m *testing.M) {
	RequireProgram()
	if os.Getenv(childVariable) != "" {
		var servers Group
		defer servers.Stop()
		fmt.Println(servers.Start().Socket)
		io.Copy(io.Discard, os.Stdin)
		return
	}
	m.Run()
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAKilledProcessLeavesNoServerAndNoFiles(t *testing.T) {
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), childVariable+"=1")
	_, err := child.StdinPipe()
	ok(t, err)
	output, err := child.StdoutPipe()
	ok(t, err)
	ok(t, child.Start())
	socket, err := bufio.NewReader(output).ReadString('\n')
	ok(t, err)
	socket = strings.TrimSpace(socket)
	conn, err := net.Dial("unix", socket)
	ok(t, err)
	defer conn.Close()

	ok(t, child.Process.Kill())
	child.Wait()
	deadline := time.Now().Add(timeout)
	ok(t, conn.SetDeadline(deadline))
	if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		conn.SetDeadline(time.Time{})
		io.WriteString(conn, "SHUTDOWN\r\n")
		t.Fatal("the server still runs")
	}
	for {
		if _, err := os.Stat(filepath.Dir(socket)); errors.Is(err, fs.ErrNotExist) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the server's directory is still there")
		}
		time.Sleep(pollInterval)
	}
}

func TestAServerWhosePortIsTakenGetsAnother(t *testing.T) {
	rival := StartFor(t)
	original := freePort
	defer func() { freePort = original }()
	// The first attempt gets the rival's port as $PORT, and the second as $BUS_PORT.
	calls := 0
	freePort = func() (string, error) {
		calls++
		if calls == 1 || calls == 4 {
			return rival.port, nil
		}
		return original()
	}
	server := StartFor(t, "cluster-enabled yes", "cluster-port $BUS_PORT")
	if server.port == rival.port || server.busPort == rival.port {
		t.Fatalf("two servers claim the port %s", rival.port)
	}
}

func TestARefusedStartShowsTheServersReason(t *testing.T) {
	_, err := Start("no-such-setting yes")
	if !errors.Is(err, ErrExited) || !strings.Contains(err.Error(), "no-such-setting") {
		t.Fatalf("got %v", err)
	}
}

func TestAMissingOrOldProgramGetsAdvice(t *testing.T) {
	directory := t.TempDir()
	old := "#!/bin/sh\necho 'Redis server v=6.2.14 sha=00000000:0'\n"
	ok(t, os.WriteFile(filepath.Join(directory, "redis-server"), []byte(old), 0o700))
	t.Setenv("PATH", directory)
	t.Setenv("TENURE_TEST_SERVER", "")
	_, err := searchProgram()
	for _, part := range []string{"TENURE_TEST_SERVER", "has the version 6.2.14", `"valkey-server"`} {
		if !strings.Contains(fmt.Sprint(err), part) {
			t.Errorf("%q is missing in: %v", part, err)
		}
	}
}
