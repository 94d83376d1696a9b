// A KMS v2 plugin for tests: kms_plugin SOCKET. It protects nothing, because it only inverts bits.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"k8s.io/kms/pkg/service"
)

const keyID, annotation = "kek-1", "version.kms.example.test"

type plugin struct{}

func invert(data []byte) []byte {
	out := make([]byte, len(data))
	for i, b := range data {
		out[i] = ^b
	}
	return out
}

func (plugin) Status(context.Context) (*service.StatusResponse, error) {
	return &service.StatusResponse{Version: "v2", Healthz: "ok", KeyID: keyID}, nil
}

func (plugin) Encrypt(_ context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	annotations := map[string][]byte{annotation: []byte("1")}
	return &service.EncryptResponse{Ciphertext: invert(data), KeyID: keyID, Annotations: annotations}, nil
}

func (plugin) Decrypt(_ context.Context, uid string, request *service.DecryptRequest) ([]byte, error) {
	if uid == "" || request.KeyID != keyID || string(request.Annotations[annotation]) != "1" {
		return nil, errors.New("the request lacks its UID, key ID or annotation")
	}
	return invert(request.Ciphertext), nil
}

func main() {
	log.Fatal(service.NewGRPCService(os.Args[1], 3*time.Second, plugin{}).ListenAndServe())
}
