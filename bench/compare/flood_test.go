package main

import (
	"bytes"
	"compress/flate"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestFloodersBackOffAndOnlyAWrongResultSpoilsTheMeasurement(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(path.Base(r.URL.Path))
		if io.Copy(io.Discard, r.Body); status == http.StatusServiceUnavailable {
			w.Header().Set("Retry-After", "3")
		}
		w.WriteHeader(status)
	}))
	defer server.Close()
	h, errs := newHTTP(t.Context(), server.Listener.Addr().String()), []error{io.EOF}
	for _, status := range []string{"200", "429", "500", "503"} {
		errs = append(errs, h.put(status, randomValue(1, largeValue)))
	}
	synctest.Test(t, func(t *testing.T) {
		var spoiled []error
		f, began := &flooders{fail: func(err error) { spoiled = append(spoiled, err) }}, time.Now()
		for _, err := range errs {
			f.backOff(context.Background(), err)
		}
		require.Equal(t, errs[1:2], spoiled)
		require.Equal(t, []int64{2, 2}, []int64{f.refused.Load(), f.failed.Load()})
		require.Equal(t, 4*floodPause+3*time.Second, time.Since(began))
	})
}

func TestRandomValuesDoNotCompressTogether(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.DefaultCompression)
	for i := range 100 {
		w.Write(randomValue(i, len(value)))
	}
	require.NoError(t, w.Close())
	require.GreaterOrEqual(t, packed.Len(), 100*len(value))
}

// gRPC's server resets a stream that sends more than its window.
func TestEtcdClientsKeepToTheServersWindows(t *testing.T) {
	t.Parallel()
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var request wrapperspb.BytesValue // Its field has the number of the key.
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		return stream.SendMsg(wrapperspb.Bytes(request.Value))
	}), grpc.InitialWindowSize(1<<16), grpc.InitialConnWindowSize(1<<16))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go server.Serve(l)
	defer server.Stop()
	newClient := etcdClients(t.Context(), l.Addr().String(), sharing)
	require.NoError(t, fill(t.Context(), sharing, 100, func() operation {
		c := newClient()
		return func(i int) error { return c.put(largeKey(i), randomValue(i, largeValue)) }
	}))
}
