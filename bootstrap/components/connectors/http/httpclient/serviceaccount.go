package httpclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/jwt"

	"github.com/understudy-ha/understudy/internal/textfile"
)

// serviceAccount reads the key file of a Google service account.
func (c oauth2Config) serviceAccount() (*jwt.Config, error) {
	text, err := os.ReadFile(c.accountFile)
	if err == nil {
		text, err = textfile.UTF8(text)
	}
	if err != nil {
		return nil, fmt.Errorf("read the key of the service account: %w", err)
	}
	var key struct {
		Email    string `json:"client_email"`
		ID       string `json:"private_key_id"`
		PEM      string `json:"private_key"`
		TokenURL string `json:"token_uri"`
	}
	if json.Unmarshal(text, &key) != nil || key.Email == "" || key.PEM == "" || key.TokenURL == "" {
		return nil, fmt.Errorf("%s is not the key of a service account; want JSON with client_email, private_key and token_uri", c.accountFile)
	}
	return &jwt.Config{
		Email: key.Email, PrivateKeyID: key.ID, PrivateKey: []byte(key.PEM), Scopes: c.scopes,
		TokenURL: cmp.Or(c.tokenURL, key.TokenURL), Audience: key.TokenURL,
	}, nil
}

// accountToken exchanges a signed assertion for an access token (RFC 7523). It reads the key each time, so the file can be replaced.
func (c oauth2Config) accountToken(ctx context.Context) (*oauth2.Token, error) {
	account, err := c.serviceAccount()
	if err != nil {
		return nil, err
	}
	token, err := account.TokenSource(ctx).Token()
	if refused, is := errors.AsType[*oauth2.RetrieveError](err); is { // for this grant, the library does not read the reason
		var reason map[string]string
		_ = json.Unmarshal(refused.Body, &reason) // any other body leaves only the status
		refused.ErrorCode, refused.ErrorDescription = reason["error"], reason["error_description"]
	} else if err == nil && token.AccessToken == "" {
		return nil, errors.New("the response of the token endpoint has no access_token")
	}
	return token, err
}
