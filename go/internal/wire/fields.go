package wire

import (
	"fmt"
	"strconv"
)

// replyFields are the values of a reply, without its nesting.
type replyFields []string

// flatten turns a nested reply of go-redis into a flat list of strings.
func flatten(reply any) replyFields {
	list, _ := reply.([]any)
	return appendFields(make(replyFields, 0, max(1, len(list))), reply)
}

func appendFields(fields replyFields, reply any) replyFields {
	switch reply := reply.(type) {
	case []any:
		for _, item := range reply {
			fields = appendFields(fields, item)
		}
		return fields
	case string:
		return append(fields, reply)
	default:
		return append(fields, fmt.Sprint(reply))
	}
}

// Text returns field i, or "" if it is missing.
func (f replyFields) Text(i int) string {
	if i < 0 || i >= len(f) {
		return ""
	}
	return f[i]
}

// Number returns field i as an integer, or zero if it is missing or no integer.
func (f replyFields) Number(i int) int64 { return parseNumber(f.Text(i)) }

func parseNumber(text string) int64 {
	number, _ := strconv.ParseInt(text, 10, 64)
	return number
}

// field looks up a name in a reply that lists names and values.
func field(reply any, name string) string {
	list, _ := reply.([]any)
	for i := 0; i+1 < len(list); i += 2 {
		if list[i] == name {
			return fmt.Sprint(list[i+1])
		}
	}
	return ""
}
