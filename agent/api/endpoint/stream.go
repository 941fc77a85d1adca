package endpoint

import "strings"

const (
	// maxReads bounds the reads of a stream, maxReadsText the text that names them in bytes.
	maxReads     = 1024
	maxReadsText = 64 << 10
)

// asked is a read as a client names it. Without a name, the path is the name, too.
type asked struct{ Name, Path string }

// followReads follows the reads in the parameters read=NAME:/v1/PATH.
func followReads(q *request) (any, error) {
	var reads []asked
	for _, text := range q.Params["read"] {
		reads = append(reads, splitRead(text))
	}
	return subscribe(reads)
}

// splitRead splits NAME:/PATH.
func splitRead(text string) asked {
	if name, path, ok := strings.Cut(text, ":"); ok && !strings.HasPrefix(text, "/") {
		return asked{name, path}
	}
	return asked{"", text}
}

// followNamedReads follows the reads in the body, which may be more than fit into a URL.
func followNamedReads(q *request) (any, error) {
	var body struct{ Reads []asked }
	if err := q.decodeAs("Request decode failed", maxReadsText, &body); err != nil {
		return nil, err
	}
	return subscribe(body.Reads)
}

// subscribe asks the transport for a stream of reads.
func subscribe(reads []asked) (any, error) {
	switch {
	case len(reads) == 0:
		return nil, BadRequest("Name what to follow, such as ?read=web:/v1/health/service/web")
	case len(reads) > maxReads:
		return nil, BadRequest("A stream follows at most %d reads", maxReads)
	}
	return Subscription(reads), nil
}
