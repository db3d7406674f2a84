package objectstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/smallfile"
)

const (
	googleEndpoint = "https://storage.googleapis.com"
	googleScope    = "https://www.googleapis.com/auth/cloud-platform" // as Lance has it
	maxKeyFile     = 64 << 10
)

// googleKey is what counts of a service account's key, or of another file with credentials.
type googleKey struct {
	Type       string `json:"type"`
	Email      string `json:"client_email"`
	PrivateKey string `json:"private_key"`
	ID         string `json:"private_key_id"`
	Endpoint   string `json:"gcs_base_url"`
	Anonymous  bool   `json:"disable_oauth"`

	text string
}

// google returns a bucket in Google's storage. It speaks the protocol of S3, with a token in place of the signature.
func (c *Client) google(name string, options storage.Options) (Bucket, error) {
	token := cmp.Or(options[storage.GoogleToken], options[storage.GoogleBearer])
	anonymous := options.On(storage.GoogleAnonymous)
	if token != "" || anonymous {
		delete(options, storage.GoogleDefaultFile)
	}
	key, err := googleKeyOf(options)
	if err != nil {
		return nil, err
	}
	endpoint, err := parseEndpoint(cmp.Or(options.Endpoint(), key.Endpoint, googleEndpoint), options)
	if err != nil {
		return nil, err
	}
	transport, err := c.transport(options)
	if err != nil {
		return nil, err
	}
	signer := &bearer{}
	switch {
	case anonymous:
	case token != "":
		signer.tokens = oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token})
	case !key.Anonymous:
		if signer.tokens, err = c.googleTokens(key); err != nil {
			return nil, err
		}
	}
	return &s3Store{name: name, client: s3.New(s3.Options{
		BaseEndpoint: aws.String(endpoint.String()), Region: "auto", UsePathStyle: true, HTTPClient: transport, HTTPSignerV4: signer, Retryer: retryer(),
		Credentials:                credentials.NewStaticCredentialsProvider("token", "token", ""), // the signer does not use them
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})}, nil
}

// googleKeyOf returns the key that the options hold or name, or an empty one.
func googleKeyOf(options storage.Options) (key googleKey, err error) {
	from, text := storage.GoogleKey, options[storage.GoogleKey]
	for _, name := range []string{storage.GoogleKeyFile, storage.GoogleDefaultFile} {
		if text == "" && options[name] != "" {
			from = name
			if text, err = readKeyFile(options[name]); err != nil {
				if failed, ok := errors.AsType[*fs.PathError](err); ok {
					err = failed.Err // without the path
				}
				return key, misconfigured("this master cannot read the file that " + name + " names: " + err.Error())
			}
		}
	}
	if text != "" && json.Unmarshal([]byte(text), &key) != nil {
		return key, misconfigured("the key of the Google service account is no JSON; check " + from)
	}
	if text != "" && from != storage.GoogleDefaultFile {
		key.Type = string(google.ServiceAccount) // Lance does not ask for it
	}
	key.text = text
	return key, nil
}

// readKeyFile waits for no pipe, and reads no more than a key can be.
func readKeyFile(path string) (string, error) {
	text, _, err := smallfile.Read(path, maxKeyFile)
	if err == nil && len(text) == 0 {
		err = os.ErrInvalid
	}
	return string(text), err
}

// tokens are renewed when they expire. A service account signs its own, as in Lance, and needs no token server.
func (k googleKey) tokens() (oauth2.TokenSource, error) {
	if k.Type == string(google.ServiceAccount) {
		text, err := json.Marshal(k) //nolint:gosec // it stays in memory
		if err != nil {
			return nil, err
		}
		return google.JWTAccessTokenSourceWithScope(text, googleScope)
	}
	// Tokens outlive the request that is the first to need one.
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: ReadTime})
	var found *google.Credentials
	var err error
	if k.text == "" {
		found, err = google.FindDefaultCredentials(ctx, googleScope)
	} else {
		found, err = google.CredentialsFromJSONWithType(ctx, []byte(k.text), google.CredentialsType(k.Type), googleScope)
	}
	if err != nil {
		return nil, err
	}
	return found.TokenSource, nil
}

// googleTokens are those of a key, or of this machine.
func (c *Client) googleTokens(key googleKey) (oauth2.TokenSource, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget()
	if known := c.tokens[key.text]; known != nil {
		return known, nil
	}
	found, err := key.tokens()
	switch {
	case err != nil && key.text != "":
		return nil, misconfigured("the Google credentials are no key of a service account; check google_service_account_key, or the file that is named")
	case err != nil:
		return nil, misconfigured("no Google credentials; give google_service_account_key in the catalog, or a service account to this machine")
	}
	if c.tokens == nil {
		c.tokens = map[string]oauth2.TokenSource{}
	}
	c.tokens[key.text] = found
	return found, nil
}

// bearer puts a token where S3 has a signature.
type bearer struct{ tokens oauth2.TokenSource } // nil: none

// SignHTTP authorizes a request. A token server's error may hold anything, so it is not shown.
func (b *bearer) SignHTTP(ctx context.Context, _ aws.Credentials, r *http.Request, _, _, _ string, _ time.Time, _ ...func(*v4.SignerOptions)) error {
	asGoogleCondition(r)
	if b.tokens == nil {
		return nil
	}
	found := make(chan *oauth2.Token, 1)
	go func() { // which has no context, but a bound
		token, _ := b.tokens.Token()
		found <- token
	}()
	select {
	case token := <-found:
		if token == nil {
			return &Error{Reason: "Google gives no token for the service account; check that it exists and may read the bucket"}
		}
		token.SetAuthHeader(r)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
