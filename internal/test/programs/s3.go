package programs

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// S3 is an S3 server with an empty bucket.
type S3 struct {
	*Process
	Bucket   string // its address
	Endpoint string // of the server; a test may put a proxy here
	Folder   string // in which the server keeps the bucket
	// Flags and Variables take the place of Options and Env, for stores of others.
	Flags, Variables []string

	keyFile string
	address string
	args    []string
}

// The key of the server. It guards nothing.
const s3KeyID, s3Key = "tester", "not-a-secret"

// LaunchS3 starts an S3 server that keeps its objects in a temporary folder.
func LaunchS3(t testing.TB) *S3 {
	t.Helper()
	return launchS3(t, "bucket", "posix")
}

// LaunchVersionedS3 starts one whose bucket keeps the earlier versions of its objects.
func LaunchVersionedS3(t testing.TB) *S3 {
	t.Helper()
	return launchVersionedS3(t, "bucket")
}

func launchVersionedS3(t testing.TB, bucket string, flags ...string) *S3 {
	t.Helper()
	s := launchS3(t, bucket, append(flags, "posix", "--versioning-dir", t.TempDir())...)
	client := s3.New(s3.Options{
		BaseEndpoint: &s.Endpoint, UsePathStyle: true, Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider(s3KeyID, s3Key, ""),
	})
	_, err := client.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func launchS3(t testing.TB, bucket string, args ...string) *S3 {
	t.Helper()
	root, keyFile := t.TempDir(), filepath.Join(t.TempDir(), "key")
	if err := os.Mkdir(filepath.Join(root, bucket), 0o700); err != nil { // each folder is a bucket
		t.Fatal(err)
	}
	if err := os.WriteFile(keyFile, []byte(s3Key), 0o600); err != nil {
		t.Fatal(err)
	}
	address := FreeAddresses(t, 1)[0]
	s := &S3{Bucket: "s3://" + bucket, Endpoint: "http://" + address, Folder: filepath.Join(root, bucket), keyFile: keyFile, address: address}
	s.args = slices.Concat([]string{"--port", address}, args, []string{root})
	s.Restart(t)
	return s
}

// Restart starts the server, which is not running, with the objects that it had.
func (s *S3) Restart(t testing.TB) {
	t.Helper()
	s.Process = launchGateway(t, "s3", s.address, s.args...)
}

// launchGateway starts one of versitygw's servers, and waits until it listens.
func launchGateway(t testing.TB, name, address string, args ...string) *Process {
	t.Helper()
	env := []string{"ROOT_ACCESS_KEY=" + s3KeyID, "ROOT_SECRET_KEY=" + s3Key}
	p := Launch(t, name, env, Path(t, "tools/versitygw"), args...)
	t.Cleanup(p.Kill) // its orderly stop waits for idle connections
	Eventually(t, patience, func() string {
		c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err.Error()
		}
		_ = c.Close()
		return ""
	})
	return p
}

// Options are the flags with which a catalog opens the bucket.
func (s *S3) Options() []string {
	if s.Flags != nil {
		return s.Flags
	}
	return []string{
		"--option", "endpoint=" + s.Endpoint, "--option", "allow_http=true", "--option", "region=us-east-1",
		"--option", "aws_access_key_id=" + s3KeyID, "--option", "aws_secret_access_key=file:" + s.keyFile,
	}
}

// Env is the environment in which Lance itself opens the bucket.
func (s *S3) Env() []string {
	if s.Variables != nil {
		return s.Variables
	}
	return []string{
		"AWS_ENDPOINT=" + s.Endpoint, "AWS_ALLOW_HTTP=true", "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + s3KeyID, "AWS_SECRET_ACCESS_KEY=" + s3Key,
	}
}
