package wire

// Panicked is the response to a request whose handler has panicked. A write may have been proposed before that.
func Panicked() *Response {
	return &Response{Code: Unknown, Err: "internal server error: see the agent's log; a write may still take effect"}
}
