package objectstore

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Error says why a request has failed, or could not be made.
type Error struct {
	Reason      string
	Err         error // the cause, when there is one
	remedy.Step       // what to do about it; it may be empty

	Down     bool // the store did not answer, or said that it cannot serve now
	Denied   bool // it refused the credentials, or what they asked for
	Archived bool // the object is in a tier from which it must be restored before a read
	NoBucket bool
}

func (e *Error) Error() string {
	if e.Err == nil {
		return e.Reason
	}
	return e.Reason + ": " + e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// Denied reports whether a store has refused the caller.
func Denied(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Denied
}

var (
	nextOptions     = remedy.Run("correct the catalog's options with", remedy.Lancemaster("catalog", "update", remedy.Catalog, "--option", "KEY=VALUE"))
	nextCredentials = remedy.Do("check the catalog's credentials, or those of this master, and that they may list and read there")
)

// misconfigured is the error for options with which no request can be made.
func misconfigured(why string) error {
	return &Error{Reason: why, Step: nextOptions}
}

// meanings explain the codes of stores that do not speak for themselves.
var meanings = map[string]string{
	"InvalidAccessKeyId":           "it does not know the access key",
	"XAdminUserNotFound":           "it does not know the access key",
	"SignatureDoesNotMatch":        "the secret does not belong to the access key",
	"AuthenticationFailed":         "the key or token is wrong, or has expired",
	"AuthorizationHeaderMalformed": "the region is probably wrong",
	"PermanentRedirect":            "the bucket is at another endpoint",
	"InvalidRequest":               "an object under SSE-C needs aws_server_side_encryption=sse-c and aws_sse_customer_key_base64",
}

// answered is the error for what a store answered. Throttling comes with 429, 503, and even with 400 or 403.
func answered(status int, code, bucket string) error {
	e := &Error{Reason: "the store answered " + safetext.ShortQuote(cmp.Or(code, strconv.Itoa(status)))}
	switch {
	case slices.Contains([]string{"NoSuchKey", "NotFound", "BlobNotFound"}, code):
		return fs.ErrNotExist
	case code == "NoSuchBucket", code == "ContainerNotFound":
		return &Error{Reason: "there is no bucket " + safetext.ShortQuote(bucket), NoBucket: true}
	case slices.Contains([]string{"InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"}, code):
		e.Reason += " (the file is in an archive tier)"
		e.Archived = true
		e.Step = reason.FileArchived.With("").Step
	case status == http.StatusTooManyRequests, throttles(code):
		e.Reason = "the store is throttling requests: it answered " + safetext.ShortQuote(cmp.Or(code, strconv.Itoa(status)))
		e.Down = true
		e.Step = remedy.Do("try again later; if it lasts, send the store fewer requests, or have its limit raised")
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented, code == "RequestTimeout":
		e.Down = true
		e.Step = remedy.Do("try again when the store is back")
	case status == http.StatusBadRequest, status == http.StatusUnauthorized, status == http.StatusForbidden, code == "XAdminUserNotFound":
		e.Denied = true
		e.Step = nextCredentials
	default:
		e.Step = nextOptions
	}
	if meaning := meanings[code]; meaning != "" {
		e.Reason += " (" + meaning + ")"
	}
	return e
}

func throttles(code string) bool {
	code = strings.ToLower(code)
	return slices.ContainsFunc([]string{"slowdown", "serverbusy", "throttl", "toomanyrequests", "limitexceeded"}, func(sign string) bool {
		return strings.Contains(code, sign)
	})
}

// silent is the error for a store that did not answer.
func silent(err error) error {
	if told, ok := errors.AsType[*Error](err); ok {
		return told
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return &Error{Reason: "no answer from the store", Err: err, Down: true, Step: remedy.Do("check the endpoint, and that this master can reach it")}
}
