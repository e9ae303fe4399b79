package main

// The server and the sellers, which all end with the sale.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

// start returns the first line of the program's output that contains the words.
func start(ctx context.Context, words, program string, args ...string) (*exec.Cmd, string, error) {
	command := exec.CommandContext(ctx, program, args...)
	command.Stderr = os.Stderr
	if _, err := command.StdinPipe(); err != nil {
		return nil, "", err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, "", err
	}
	if err := command.Start(); err != nil {
		return nil, "", err
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.Contains(strings.ToLower(lines.Text()), words) {
			return command, lines.Text(), nil
		}
	}
	return nil, "", fmt.Errorf("%s has ended before it was ready: %v", program, command.Wait())
}

func kill(command *exec.Cmd) {
	// It may have ended already, and its exit code is that of the signal.
	_ = command.Process.Kill()
	_ = command.Wait()
}

func startServer(ctx context.Context, socket string) (*exec.Cmd, error) {
	// The pattern is valid.
	fetched, _ := filepath.Glob("../../target/servers/*/bin/*-server")
	for _, name := range append([]string{"valkey-server", "redis-server"}, fetched...) {
		if program, err := exec.LookPath(name); err == nil {
			server, _, err := start(ctx, "ready to accept", program, "--port", "0", "--unixsocket", socket, "--save", "")
			return server, err
		}
	}
	return nil, errors.New("there is no valkey-server or redis-server in PATH; install one, or run `cargo xtask test`")
}

// stopThisProcess returns after SIGCONT.
func stopThisProcess() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	if syscall.Kill(os.Getpid(), syscall.SIGSTOP) == nil {
		<-continued
	}
}

// awaitStop returns once a child has stopped.
func awaitStop(child *exec.Cmd) error {
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(child.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil {
		return err
	}
	if status.Exited() {
		return errors.New("the seller has ended instead of pausing")
	}
	return nil
}
