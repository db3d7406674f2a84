//go:build bench

package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// etcd is a cluster of one member with default settings. It is called by gRPC over one connection, as its own client
// does; its JSON gateway would be slower.
type etcd struct {
	proc   *programs.Process
	url    string
	client *http.Client
}

func startEtcd(b *testing.B) *etcd {
	b.Helper()
	path, err := exec.LookPath("etcd")
	if err != nil {
		b.Fatalf("%v; install it with: bash .ci/install.sh etcd-server", err)
	}
	at := programs.FreeAddresses(b, 2)
	clients, peers := "http://"+at[0], "http://"+at[1]
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	e := &etcd{url: clients, client: &http.Client{Transport: &http.Transport{Protocols: &h2c}, Timeout: patience}}
	e.proc = programs.Launch(b, "etcd", nil, path, "--data-dir", filepath.Join(b.TempDir(), "data"),
		"--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	b.Cleanup(e.proc.Kill)
	programs.Eventually(b, patience, func() string {
		if err := e.put(b.Context(), "ready", nil); err != nil {
			return err.Error()
		}
		return ""
	})
	return e
}

func (e *etcd) put(ctx context.Context, key string, value []byte) error {
	const prefix = 5 // of a gRPC message: a flag and the length
	body := protowire.AppendString(protowire.AppendTag(make([]byte, prefix), 1, protowire.BytesType), key)
	body = protowire.AppendBytes(protowire.AppendTag(body, 2, protowire.BytesType), value)
	binary.BigEndian.PutUint32(body[1:], uint32(len(body)-prefix))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url+"/etcdserverpb.KV/Put", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/grpc")
	answer, err := e.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return err
	}
	if answer.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("etcd refused a put: %v %v", answer.Header, answer.Trailer)
	}
	return nil
}
