package tenure

// The tests share their servers, so none may fail over. The network gives the replies of a changed
// server instead. The runs under faults change real ones.

import (
	"fmt"
	"net"
	"strings"

	"example.com/tenure/internal/wire"
)

// pretend answers commands in place of the servers. For nil, the real server answers.
func (w *world) pretend(pretence func(address string, c command) any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pretence = pretence
}

func (w *world) standIn(address string, c command) any {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pretence == nil {
		return nil
	}
	return w.pretence(address, c)
}

// unanswered stands for a reply that never comes.
type unanswered struct{}

func encode(value any) string {
	switch value := value.(type) {
	case wire.Refusal:
		return "-" + string(value) + "\r\n"
	case string:
		return fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	case []any:
		text := fmt.Sprintf("*%d\r\n", len(value))
		for _, item := range value {
			text += encode(item)
		}
		return text
	default:
		return ""
	}
}

// answering gives this reply to each command that starts with these words.
func answering(start string, value any) func(string, command) any {
	return func(_ string, c command) any {
		if strings.HasPrefix(strings.Join(c, " "), start) {
			return value
		}
		return nil
	}
}

// each gives all calls of the script to the fault, and lets all else pass.
func each(s *wire.Script, f fault) fault {
	return func(c command) verdict {
		if c.calls(s) {
			return f(c)
		}
		return pass
	}
}

func (n *network) countNamed(name string) (count int) {
	for _, c := range n.commands() {
		if c[0] == name {
			count++
		}
	}
	return count
}

func hostAndPort(address string) []any {
	host, port, _ := net.SplitHostPort(address)
	return []any{host, port}
}
