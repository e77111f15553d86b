package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The values of the option credentials.
const (
	sourceAuto        = "auto"
	sourceEnvironment = "environment"
	sourceProfile     = "profile"
	sourceRole        = "role"
	sourceNone        = "none"
)

// roleTimeout bounds each request for the credentials of a role.
const roleTimeout = 5 * time.Second

// readCredentials looks nothing up yet.
func readCredentials(options *component.Config, region string) *credentials.Credentials {
	id, secret, token := options.String("access-key"), options.String("secret-key"), options.String("session-token")
	source, profile := options.String("credentials"), options.String("profile")
	if options.Has("access-key") || options.Has("secret-key") || options.Has("session-token") {
		if id == "" || secret == "" {
			options.Errorf("access-key", "set both access-key and secret-key, or neither")
		}
		if options.Has("credentials") || options.Has("profile") {
			options.Errorf("access-key", "cannot be combined with credentials or profile")
		}
		return credentials.NewStaticV4(id, secret, token)
	}
	if profile != "" {
		if source != sourceAuto && source != sourceProfile {
			options.Errorf("profile", "has no effect with credentials: %s", source)
		}
		source = sourceProfile
	}
	if source == sourceNone {
		return credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}
	return credentials.New(&lookup{source: source, profile: profile, region: region})
}

// renewalPause keeps a stream of refusals from overloading the source of the credentials.
const renewalPause = time.Second

// renewal makes the request after a refusal look up its credentials again.
type renewal struct {
	credentials *credentials.Credentials
	last        atomic.Pointer[time.Time]
}

// observe takes a status, because the reply to a HEAD has no error code. An expired token gets 400.
func (r *renewal) observe(status int) {
	if status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden {
		if last := r.last.Load(); last == nil || time.Since(*last) >= renewalPause {
			r.last.Store(new(time.Now()))
			r.credentials.Expire()
		}
	}
}

// lookup implements credentials.Provider. Unlike the library's chain, it reports why no source has credentials instead of continuing
// anonymously. The library serializes its calls.
type lookup struct {
	source, profile, region string
	// current is the source of the credentials in use, and found when they were retrieved.
	current credentials.Provider
	found   time.Time
}

// rereadAfter is how long credentials from a file are used before it is read again, so that rotated keys are found.
const rereadAfter = time.Minute

// IsExpired implements credentials.Provider.
func (l *lookup) IsExpired() bool {
	if file, is := l.current.(*credentials.FileAWSCredentials); is && file.IsExpired() {
		return time.Since(l.found) > rereadAfter
	}
	return l.current == nil || l.current.IsExpired()
}

// Retrieve implements credentials.Provider.
func (l *lookup) Retrieve() (credentials.Value, error) { return l.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider.
func (l *lookup) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	sources := []string{l.source}
	switch {
	case l.source != sourceAuto:
	case os.Getenv("AWS_ACCESS_KEY_ID") != "":
		sources = []string{sourceEnvironment}
	case os.Getenv("AWS_PROFILE") != "": // a mistake in it must not lead to another identity
		sources = []string{sourceProfile}
	default:
		sources = []string{sourceProfile, sourceRole}
	}
	l.current = nil
	var reasons []string
	for _, source := range sources {
		provider, err := l.provider(source)
		var value credentials.Value
		if err == nil {
			value, err = provider.RetrieveWithCredContext(cc)
		}
		if err == nil && value.AccessKeyID != "" && value.SecretAccessKey != "" {
			l.current, l.found = provider, time.Now()
			return value, nil
		}
		reasons = append(reasons, fmt.Sprintf("%s: %v", source, cmp.Or(err, errors.New("no access key with its secret"))))
	}
	return credentials.Value{}, fmt.Errorf("no AWS credentials were found (%s); set access-key and secret-key, or provide one of these", strings.Join(reasons, "; "))
}

func (l *lookup) provider(source string) (credentials.Provider, error) {
	switch source {
	case sourceEnvironment:
		return &credentials.EnvAWS{}, nil
	case sourceProfile:
		return &credentials.FileAWSCredentials{Profile: l.profile}, nil
	}
	// Only STS is reached through a proxy. The other endpoints are local to the machine.
	transport := &http.Transport{DialContext: connect.Dialer{Timeout: roleTimeout}.DialContext, DisableKeepAlives: true}
	role := &credentials.IAM{Region: l.region, Client: &http.Client{Transport: transport, Timeout: roleTimeout}}
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.Endpoint, transport.Proxy = os.Getenv("AWS_ENDPOINT_URL_STS"), http.ProxyFromEnvironment
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil, errors.New("AWS_EC2_METADATA_DISABLED is set")
	default:
		role.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	}
	return role, nil
}
