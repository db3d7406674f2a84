package programs

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// IAM has the users of an S3 server, which allows them only what their policies do.
type IAM struct {
	t        testing.TB
	endpoint string
}

// LaunchS3WithIAM starts an S3 server with a versioned bucket, and its IAM service.
func LaunchS3WithIAM(t testing.TB, bucket string) (*S3, *IAM) {
	t.Helper()
	address := FreeAddresses(t, 1)[0]
	socket := filepath.Join(t.TempDir(), "s")
	launchGateway(t, "iam", address, "--port", address, "iam", "--quiet", "--dir", t.TempDir(), "--private-ports", socket)
	s := launchVersionedS3(t, bucket, "--iam-standalone-endpoint", socket, "--iam-cache-disable")
	return s, &IAM{t: t, endpoint: "http://" + address}
}

// NewUser makes a user who may do nothing yet, and returns the variables with its key.
func (i *IAM) NewUser(name string) []string {
	i.t.Helper()
	i.call("CreateUser", url.Values{"UserName": {name}})
	var key struct {
		ID     string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
		Secret string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	}
	if err := xml.Unmarshal(i.call("CreateAccessKey", url.Values{"UserName": {name}}), &key); err != nil {
		i.t.Fatal(err)
	}
	return []string{"AWS_ACCESS_KEY_ID=" + key.ID, "AWS_SECRET_ACCESS_KEY=" + key.Secret}
}

// SetPolicy replaces a user's policy.
func (i *IAM) SetPolicy(user, document string) {
	i.t.Helper()
	i.call("PutUserPolicy", url.Values{"UserName": {user}, "PolicyName": {"only"}, "PolicyDocument": {document}})
}

func (i *IAM) call(action string, form url.Values) []byte {
	i.t.Helper()
	form.Set("Action", action)
	form.Set("Version", "2010-05-08")
	body := form.Encode()
	request, err := http.NewRequestWithContext(i.t.Context(), http.MethodPost, i.endpoint+"/", strings.NewReader(body))
	if err != nil {
		i.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	root := aws.Credentials{AccessKeyID: s3KeyID, SecretAccessKey: s3Key}
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	if err := v4.NewSigner().SignHTTP(i.t.Context(), root, request, sum, "iam", "us-east-1", time.Now()); err != nil {
		i.t.Fatal(err)
	}
	answer, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		i.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	content, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		i.t.Fatalf("%s: %s %s, %v", action, answer.Status, content, err)
	}
	return content
}
