package connect

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
)

func TestASilentAddressLeavesTimeForTheNext(t *testing.T) {
	refused := errors.New("refused")
	late, lateServer := net.Pipe()
	good, _ := net.Pipe()
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		switch address {
		case "silent":
			<-ctx.Done()
			return late, nil
		case "good":
			return good, nil
		default:
			return nil, refused
		}
	}
	conn, err := dialAny(t.Context(), dial, "tcp", []string{"silent", "down", "good"})
	if conn != good {
		t.Fatalf("got %v and %v, want the last address", conn, err)
	}
	if _, err := lateServer.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v, want a closed connection", err)
	}
	if _, err := dialAny(t.Context(), dial, "tcp", []string{"down", "down"}); err != refused {
		t.Errorf("got %v, want the refusal", err)
	}
}
