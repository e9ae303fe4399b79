// The behaviour that the release 01336f27 introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"testing"
	"time"

	"example.com/tenure"
)

// The server's clock stands still, so a lease that was renewed would never end.
func TestAFixedLeaseEndsByItself(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, err := tenure.OpenURL(os.Getenv("TENURE_TEST_URL"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	fixed := tenure.Options{TTL: 2 * time.Second, ManualRenewal: true}
	guard, err := client.Lock("01336f27:"+rand.Text(), fixed).Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-guard.Context().Done():
	case <-ctx.Done():
	}
	if err := guard.Err(); !errors.Is(err, tenure.ErrLost) {
		t.Fatalf("got %v, want ErrLost", err)
	}
}

func TestANilGuardCanBeReleased(t *testing.T) {
	var guard *tenure.Guard
	if err := guard.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
}
