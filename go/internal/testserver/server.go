// Package testserver starts Redis or Valkey servers for the tests, so that `go test` needs only the
// server's program. No server outlives the test process, even if that process is killed.
package testserver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Server is a running server or sentinel.
type Server struct {
	// Address is its host and port on loopback.
	Address string
	// Socket is the path of its Unix socket.
	Socket string

	port, busPort string
	supervisor    *exec.Cmd
	// lifeline is the supervisor's input. The kernel closes it when the test process ends.
	lifeline io.Closer
	// ended is closed once the server has exited, and output is complete.
	ended  chan struct{}
	output bytes.Buffer
}

// supervisorScript takes the server's directory and command line. It runs the server until its own
// input ends, and then kills the server and removes the directory. It ignores the signals that a
// terminal sends to the whole process group, and leaves the output to the server, so that the end of
// the output shows the server's exit.
const supervisorScript = `
trap '' HUP INT QUIT TERM
directory=$1
shift
"$@" 2>&1 &
exec >/dev/null
read -r _
kill -KILL $!
wait
command -p rm -rf "$directory"
`

// startAttempts is how often Start tries new ports. Another process, such as the tests of another
// package, can take a free port before the server binds it.
const startAttempts = 10

// timeout only keeps a failing start from hanging.
const timeout = time.Minute

// ErrExited means that the server has refused to start, for example because of its configuration.
var ErrExited = errors.New("the server has exited")

// Start runs a server with these lines of configuration, in which $PORT and $BUS_PORT are free ports.
// The server listens on $PORT unless a line says otherwise. The line "sentinel monitor" makes it a sentinel.
func Start(lines ...string) (server *Server, err error) {
	for range startAttempts {
		server, err = startOnce(lines)
		if !errors.Is(err, ErrExited) {
			break
		}
	}
	return server, err
}

// StartFor is Start for a server that ends with the test.
func StartFor(t testing.TB, lines ...string) *Server {
	t.Helper()
	server, err := Start(lines...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return server
}

// Stop kills the server, and removes its files.
func (s *Server) Stop() {
	s.lifeline.Close()
	<-s.ended
	s.supervisor.Wait()
}

func startOnce(lines []string) (*Server, error) {
	program, err := findProgram()
	if err != nil {
		return nil, err
	}
	s := &Server{ended: make(chan struct{})}
	if s.port, err = freePort(); err != nil {
		return nil, err
	}
	if s.busPort, err = freePort(); err != nil {
		return nil, err
	}
	// Not t.TempDir, whose names are too long for a socket.
	directory, err := os.MkdirTemp("", "tenure")
	if err != nil {
		return nil, err
	}
	s.Address = net.JoinHostPort(host, s.port)
	s.Socket = filepath.Join(directory, "socket")
	if err := s.launch(program, directory, lines); err != nil {
		os.RemoveAll(directory)
		return nil, err
	}
	if err := s.awaitReady(); err != nil {
		s.Stop()
		return nil, fmt.Errorf("cannot start %s: %w; its output:\n%s", program, err, &s.output)
	}
	return s, nil
}

const host = "127.0.0.1"

func (s *Server) launch(program, directory string, lines []string) error {
	common := []string{"bind " + host, "port $PORT", "unixsocket " + strconv.Quote(s.Socket), `save ""`}
	config := strings.Join(append(common, lines...), "\n")
	config = strings.NewReplacer("$PORT", s.port, "$BUS_PORT", s.busPort).Replace(config)
	if err := os.WriteFile(filepath.Join(directory, "conf"), []byte(config), 0o600); err != nil {
		return err
	}
	s.supervisor = exec.Command("/bin/sh", "-c", supervisorScript, "supervisor", directory, program, "./conf")
	if strings.Contains(config, "sentinel monitor") {
		s.supervisor.Args = append(s.supervisor.Args, "--sentinel")
	}
	s.supervisor.Dir = directory
	output, err := s.supervisor.StdoutPipe()
	if err != nil {
		return err
	}
	if s.lifeline, err = s.supervisor.StdinPipe(); err != nil {
		return err
	}
	if err := s.supervisor.Start(); err != nil {
		return err
	}
	go func() {
		s.output.ReadFrom(output)
		close(s.ended)
	}()
	return nil
}

// awaitReady waits for a reply at the socket, where no other server can answer. A server replies only
// after it has bound all its ports.
func (s *Server) awaitReady() error {
	deadline := time.Now().Add(timeout)
	for !s.replies(deadline) {
		if time.Now().After(deadline) {
			return fmt.Errorf("the server has not replied within %v", timeout)
		}
		select {
		case <-s.ended:
			return ErrExited
		case <-time.After(pollInterval):
		}
	}
	return nil
}

const pollInterval = 5 * time.Millisecond

// replies accepts any reply to PING, since the server may require a login.
func (s *Server) replies(deadline time.Time) bool {
	conn, err := net.Dial("unix", s.Socket)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(deadline)
	io.WriteString(conn, "PING\r\n")
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// freePort returns a port that is free at this moment. It is a variable for the test of a taken port.
var freePort = func() (string, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	defer listener.Close()
	_, port, err := net.SplitHostPort(listener.Addr().String())
	return port, err
}
