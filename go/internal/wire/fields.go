package wire

import (
	"fmt"
	"strconv"
)

// Fields are the values of a reply, without its nesting.
type Fields []string

// Flatten takes a reply of go-redis.
func Flatten(reply any) Fields {
	list, isList := reply.([]any)
	if !isList {
		return Fields{fmt.Sprint(reply)}
	}
	var fields Fields
	for _, item := range list {
		fields = append(fields, Flatten(item)...)
	}
	return fields
}

// Text is empty if the field is missing.
func (f Fields) Text(i int) string {
	if i < 0 || i >= len(f) {
		return ""
	}
	return f[i]
}

// Number is zero if the field is none.
func (f Fields) Number(i int) int64 { return parseNumber(f.Text(i)) }

func parseNumber(text string) int64 {
	number, _ := strconv.ParseInt(text, 10, 64)
	return number
}

// Field looks up a name in a reply that lists names and values.
func Field(reply any, name string) string {
	list, _ := reply.([]any)
	for i := 0; i+1 < len(list); i += 2 {
		if list[i] == name {
			return fmt.Sprint(list[i+1])
		}
	}
	return ""
}
