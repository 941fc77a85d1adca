package ownnode

import (
	"bytes"
	"slices"
	"strconv"
)

// otherType is that of a message that does not begin with its type.
const otherType = "other"

// A type has at most maxType bytes, and the first headBytes of a message tell text from binary data.
const maxType, headBytes = 32, 64

// TypeOf returns the type with which a message begins: the "ping" of "ping 3", {"Type":"ping"} or {"ping":{}}, the "2" of
// {"Type":2}, or the first byte of binary data, as a letter or a number. The result is safe as part of a file's name.
func TypeOf(message []byte) string {
	head := message[:min(len(message), headBytes)]
	if object, isJSON := bytes.CutPrefix(head, []byte(`{"`)); isJSON {
		key, value, _ := bytes.Cut(object, []byte(`":`))
		if value = bytes.TrimLeft(value, ` "`); bytes.IndexAny(value, "{[") == 0 {
			value = key
		}
		return typeNamed(firstWord(value))
	}
	if len(head) == 0 {
		return otherType
	}
	word := firstWord(head)
	switch rest := head[len(word):]; {
	case len(word) > 1 && len(rest) > 0 && rest[0] == ' ', isLetter(head[0]) && !slices.ContainsFunc(head, isBinary):
		return typeNamed(word)
	case isLetter(head[0]) || isDigit(head[0]):
		return string(head[:1])
	}
	return strconv.Itoa(int(head[0]))
}

func typeNamed(word []byte) string {
	if len(word) == 0 || len(word) > maxType {
		return otherType
	}
	return string(word)
}

func firstWord(text []byte) []byte {
	for i, b := range text {
		if !isLetter(b) && !isDigit(b) && b != '-' && b != '_' {
			return text[:i]
		}
	}
	return text
}

func isLetter(b byte) bool { return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' }
func isDigit(b byte) bool  { return '0' <= b && b <= '9' }
func isBinary(b byte) bool { return b < ' ' && b != '\n' && b != '\t' || b > '~' }
