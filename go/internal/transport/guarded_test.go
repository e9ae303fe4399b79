package transport

import (
	"errors"
	"testing"
)

func TestACommandThatWasGivenUpCannotBeWrittenLater(t *testing.T) {
	var given gate
	isShut := given.shut()
	if _, err := given.MarshalBinary(); !isShut || !errors.Is(err, ErrLeft) {
		t.Fatalf("shut: %v, then the error %v", isShut, err)
	}
}
