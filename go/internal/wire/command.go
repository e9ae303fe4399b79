package wire

import "slices"

// Command is a request without a script.
type Command struct {
	key   string
	words []any
	read  func(reply any) Answer
}

func (c Command) Key() string { return c.key }

func (Command) Script() *Script { return nil }

func (c Command) Encode(bool) Call { return Call{words: slices.Clone(c.words)} }

// Hello asks the server of a key what it is. The answer is [Standalone] or [Done].
func Hello(key string) Command {
	return Command{key: key, words: []any{"hello", "2"}, read: func(reply any) Answer {
		if ReadGreeting(reply).IsStandalone {
			return Answer{Kind: Standalone}
		}
		return Answer{Kind: Done}
	}}
}

// Exists asks whether a lock's key exists. The answer is [Free] if it does not, and otherwise [Done].
func Exists(key string) Command {
	return Command{key: key, words: []any{"exists", key}, read: func(reply any) Answer {
		if reply == int64(0) {
			return Answer{Kind: Free}
		}
		return Answer{Kind: Done}
	}}
}

// TrackingOff is CLIENT TRACKING OFF, which detects proxies: they refuse it, and on a server it changes nothing. The
// answer is [Done].
func TrackingOff(key string) Command {
	read := func(any) Answer { return Answer{Kind: Done} }
	return Command{key: key, words: []any{"client", "tracking", "off"}, read: read}
}

// CountSubscribers asks whether a channel has a subscriber. The command has no key, and the answer is [NoSubscriber] or
// [Done].
func CountSubscribers(channel string) Command {
	return Command{words: []any{"pubsub", "numsub", channel}, read: func(reply any) Answer {
		if flatten(reply).Text(1) == "0" {
			return Answer{Kind: NoSubscriber}
		}
		return Answer{Kind: Done}
	}}
}

// Greeting is what a server says about itself in reply to HELLO.
type Greeting struct {
	// HasMode says that the reply has named the server's mode. It is false if the server lacks HELLO.
	HasMode      bool
	IsStandalone bool
	IsSentinel   bool
	IsReplica    bool
}

// ReadGreeting decodes a reply to HELLO. It returns the zero value for anything else.
func ReadGreeting(reply any) Greeting {
	mode := field(reply, "mode")
	role := field(reply, "role")
	return Greeting{
		HasMode:      mode != "",
		IsStandalone: mode == "standalone",
		IsSentinel:   mode == "sentinel",
		IsReplica:    role == "replica" || role == "slave",
	}
}
