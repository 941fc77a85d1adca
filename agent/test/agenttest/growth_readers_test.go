package agenttest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"

	apiendpoint "concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/pb"
	"concord/agent/daemon/consulagents/subscribe"
)

// routeOfRequest returns the route of "METHOD PATH BODY".
func routeOfRequest(request string) *apiendpoint.Route {
	method, target, _ := cutRequest(request)
	target, _, _ = strings.Cut(target, "?")
	resource, _ := apiendpoint.Find(target)
	return resource.Route(method)
}

// overHTTP follows "METHOD PATH BODY" as a blocking query or as a stream, if its route allows that.
func overHTTP(request string) growthCase {
	return growthCase{name: request, follow: func(ctx context.Context, e *estate, see func(string)) error {
		method, target, body := e.parts(request)
		for wait := ""; ; {
			req, err := http.NewRequestWithContext(ctx, method, e.URL(target+wait), strings.NewReader(body))
			if err != nil {
				return err
			}
			resp, err := e.HTTP.Do(req)
			if err != nil {
				return err
			}
			if err := readAsItComes(resp, !routeOfRequest(request).Is(apiendpoint.Blocking), see); err != nil {
				return err
			}
			if wait = waitAfter(resp.Header); wait == "" || !routeOfRequest(request).Is(apiendpoint.Blocking) {
				return nil
			}
			if !strings.Contains(target, "?") {
				wait = "?" + wait[1:]
			}
		}
	}}
}

// waitAfter returns the parameter that waits for the next response.
func waitAfter(h http.Header) string {
	if hash := h.Get("X-Consul-Contenthash"); hash != "" {
		return "&hash=" + hash
	}
	if index := h.Get("X-Consul-Index"); index != "" {
		return "&index=" + index
	}
	return ""
}

// readAsItComes passes on a body. One that may be a stream is also passed on as far as it has come.
func readAsItComes(resp *http.Response, mayStream bool, see func(string)) error {
	defer resp.Body.Close()
	var body strings.Builder
	for part := make([]byte, 4<<10); ; {
		n, err := resp.Body.Read(part)
		body.Write(part[:n])
		switch {
		case err == io.EOF && resp.StatusCode != http.StatusOK:
			return fmt.Errorf("%s: %s", resp.Status, &body)
		case err == io.EOF:
			see(body.String())
			return nil
		case err != nil:
			return err
		case mayStream:
			see(body.String())
		}
	}
}

// overRPC follows "METHOD ARGUMENTS" as Consul's agents do. The arguments are JSON, and are added to usualRPCArgs.
func overRPC(call string) growthCase {
	return growthCase{name: call, follow: func(ctx context.Context, e *estate, see func(string)) error {
		method, text, _ := strings.Cut(call, " ")
		args := maps.Clone(usualRPCArgs)
		if err := json.Unmarshal([]byte(e.expand(cmp.Or(text, "{}"))), &args); err != nil {
			return err
		}
		for {
			raw, err := e.consulCaller().call(ctx, method, args)
			if err != nil {
				return err
			}
			reply := decodeReply(e.w, method, raw)
			fields, _ := reply.(rpcArgs)
			index := fields["Index"]
			delete(fields, "Index")
			if see(fmt.Sprint(reply)); index == nil || index == args["MinQueryIndex"] { // the method does not wait
				return nil
			}
			args["MinQueryIndex"] = index
		}
	}}
}

// overGRPC follows a method of gRPC as Consul's agents do. The name may have more words.
func overGRPC(name string, request pb.Fields) growthCase {
	return growthCase{name: name, follow: func(ctx context.Context, e *estate, see func(string)) error {
		paths := subscribe.Paths()
		at := slices.IndexFunc(paths, func(p string) bool { return path.Base(p) == strings.Fields(name)[0] })
		for index := "0"; ; {
			messages, before := "", index
			ctx := metadata.AppendToOutgoingContext(ctx, "x-consul-token", RootToken, "min-query-index", index)
			err := e.consulCaller().stream(ctx, paths[at], request, func(message string, header metadata.MD) {
				messages, index = messages+message, strings.Join(header["index"], "")
				see(messages)
			})
			if !errors.Is(err, io.EOF) {
				return err
			}
			if index == before {
				return nil
			}
		}
	}}
}

func (e *estate) consulCaller() *consulCaller {
	return &consulCaller{host: e.Agent, servers: []*Agent{e.Agent}}
}
