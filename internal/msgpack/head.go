package msgpack

// Head describes the beginning of a value: its code, and a count that is in the code or follows it. That is enough to
// find the end of a value without decoding it.
type Head struct {
	// Size is in bytes, with the code. It is 0 for the one code that MessagePack never uses.
	Size      uint8
	Extension bool

	countSize, count uint8 // the bytes that the count takes after the code; the count, if it is in the code
	values           uint8 // that follow for each unit of the count; 0: a byte follows
}

var heads = func() (all [256]Head) {
	for c := range all {
		all[c] = describe(byte(c))
	}
	return all
}()

// HeadOf returns the head that begins with a code.
func HeadOf(code byte) *Head { return &heads[code] }

func describe(c byte) Head {
	counted := func(size, values uint8) Head { return Head{Size: 1 + size, countSize: size, values: values} }
	switch {
	case c < CodeMap, c >= codeNegFix, c == CodeNil, c == CodeFalse, c == CodeTrue:
		return Head{Size: 1}
	case c < CodeArray:
		return Head{Size: 1, count: c & 15, values: 2}
	case c < CodeStr:
		return Head{Size: 1, count: c & 15, values: 1}
	case c < CodeNil:
		return Head{Size: 1, count: c & 31}
	case c >= CodeBin8 && c <= codeBin32:
		return counted(1<<(c-CodeBin8), 0)
	case c >= CodeExt8 && c <= codeExt32: // the type of an extension takes one more byte
		return Head{Size: 2 + 1<<(c-CodeExt8), countSize: 1 << (c - CodeExt8), Extension: true}
	case c >= codeFixExt1 && c <= codeFixExt:
		return Head{Size: 2, count: 1 << (c - codeFixExt1), Extension: true}
	case c == codeFloat32, c == CodeFloat64:
		return Head{Size: 1 + 4<<(c-codeFloat32)}
	case c >= codeUint8 && c <= codeInt64:
		return Head{Size: 1 + 1<<((c-codeUint8)%4)}
	case c >= codeStr8 && c <= CodeStr32:
		return counted(1<<(c-codeStr8), 0)
	case c == CodeArray16, c == CodeArray32:
		return counted(2<<(c-CodeArray16), 1)
	case c == CodeMap16, c == codeMap32:
		return counted(2<<(c-CodeMap16), 2)
	}
	return Head{}
}

// Body returns how many bytes or values follow the head. p begins with the whole head.
func (h *Head) Body(p []byte) (bytes, values uint64) {
	n := uint64(h.count)
	for _, b := range p[1 : 1+h.countSize] {
		n = n<<8 | uint64(b)
	}
	if h.values == 0 {
		return n, 0
	}
	return 0, n * uint64(h.values)
}
