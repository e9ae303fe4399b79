package wire

import "strings"

// MessageKind says which fields of a [Message] are set.
type MessageKind string

const (
	// HandOver has FencingToken, or zero if the waiter must confirm the grant.
	HandOver MessageKind = "g"
	// Watch makes the waiter the successor watch. It has Suspect and TTLMillis.
	Watch MessageKind = "w"
)

// Message is what a script publishes for one waiter.
type Message struct {
	Kind         MessageKind
	Token        string
	FencingToken int64
	// Suspect is the channel that the lock was handed to for TTLMillis.
	Suspect   string
	TTLMillis int64
}

// ReadMessage reads "g TOKEN NUMBER", "g TOKEN" and "w TOKEN TTL_MS CHANNEL".
func ReadMessage(payload string) Message {
	words := replyFields(strings.Fields(payload))
	message := Message{Kind: MessageKind(words.Text(0)), Token: words.Text(1)}
	switch message.Kind {
	case HandOver:
		message.FencingToken = words.Number(2)
	case Watch:
		message.TTLMillis = words.Number(2)
		message.Suspect = words.Text(3)
	}
	return message
}

// NamesClient is false for a watch that only tells the waiter when to ask again.
func (m Message) NamesClient() bool { return m.Suspect != "-" && m.Suspect != "?" }
