package httpclient

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/replicated"
)

// mirrorTimeout bounds the wait for the standbys to have a refresh token. It is longer than a master waits for a silent standby.
const mirrorTimeout = 15 * time.Second

// refreshToken is one in the succession of refresh tokens that begins with the one in the adapter file.
type refreshToken struct {
	// Serial counts the rotations. Of two tokens the one with the higher serial is valid.
	Serial uint64 `json:"serial"`
	Value  string `json:"value"`
}

// tokenStore keeps the newest refresh token of a login in a file, for restarts, and in the mirror, for takeovers. Both copies are encrypted
// with a key that is derived from the adapter file's token. A new token in that file therefore begins a new succession.
//
// It is not safe for concurrent use.
type tokenStore struct {
	shared *Shared
	// id names the file and the entry of the mirror.
	id     string
	cipher cipher.AEAD
	newest refreshToken
	// sealed is newest as stored keeps it, or "" before the first rotation. A repeated save reads it in the background.
	sealed atomic.Pointer[string]
	stored replicated.Value
}

func newTokenStore(shared *Shared, c oauth2Config) *tokenStore {
	derive := func(purpose string) [sha256.Size]byte {
		return sha256.Sum256(fmt.Appendf(nil, "understudy oauth2 %s %x %x", purpose, c.key, c.refreshToken()))
	}
	id, key := derive("id"), derive("key")
	block, _ := aes.NewCipher(key[:]) // neither call fails with a key of 32 bytes
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	s := &tokenStore{shared: shared, id: hex.EncodeToString(id[:16]), cipher: aead, newest: refreshToken{Value: c.refreshToken()}}
	s.sealed.Store(new(""))
	s.stored = replicated.Value{Set: shared.Values, Memo: s, Encode: func() string { return *s.sealed.Load() }, Merge: func(sealed string, _ replicated.Source) error {
		if token := s.open(sealed); token.Serial > s.newest.Serial {
			s.newest = token
			s.sealed.Store(&sealed)
		}
		return nil
	}}
	if shared.TokenDir != "" {
		s.stored.File = filepath.Join(shared.TokenDir, s.id)
	}
	shared.Values.Declare(replicated.Standby{File: s.stored.File, Memo: s.mirrorPath(), Ahead: func(filed, mirrored string) bool {
		return s.open(filed).Serial > s.open(mirrored).Serial
	}})
	return s
}

// load returns the newest token of this process, the file and the mirror. It fails if the file cannot be read: some servers revoke all
// tokens of a login when they are sent an old one.
func (s *tokenStore) load(ctx context.Context) (string, error) {
	if err := s.stored.Load(ctx); err != nil && s.newest.Serial == 0 {
		return "", fmt.Errorf("read the refresh token: %w", err)
	}
	return s.newest.Value, nil
}

// rotate notes the token that a server has sent.
func (s *tokenStore) rotate(value string) {
	if value != "" && value != s.newest.Value {
		s.newest = refreshToken{Serial: s.newest.Serial + 1, Value: value}
		s.sealed.Store(new(s.seal()))
	}
}

// save does not end with ctx: the server has invalidated the older token already.
func (s *tokenStore) save(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), mirrorTimeout)
	defer cancel()
	return s.stored.Save(ctx)
}

func (s *tokenStore) mirrorPath() string { return "/oauth2/" + s.id } // no component's path begins with a slash

// LoadState implements replicated.Memo.
func (s *tokenStore) LoadState(context.Context) (string, error) {
	if mirror := s.shared.currentMirror(); mirror != nil {
		return mirror.Recall(s.mirrorPath()), nil
	}
	return "", nil
}

// SaveState implements replicated.Memo. A store outlasts terms, so the mirror may have a later token from another master.
func (s *tokenStore) SaveState(ctx context.Context, sealed string) error {
	mirror := s.shared.currentMirror()
	if mirror == nil || s.open(mirror.Recall(s.mirrorPath())).Serial >= s.open(sealed).Serial {
		return nil
	}
	return mirror.Remember(ctx, s.mirrorPath(), sealed)
}

func (s *tokenStore) seal() string {
	plain, _ := json.Marshal(s.newest) // a number and a string
	return base64.StdEncoding.EncodeToString(s.cipher.Seal(nil, nil, plain, nil))
}

// open returns the zero token for anything that seal has not written.
func (s *tokenStore) open(sealed string) (token refreshToken) {
	data, _ := base64.StdEncoding.DecodeString(sealed) // the cipher detects any damage
	plain, err := s.cipher.Open(nil, nil, data, nil)
	if err != nil || json.Unmarshal(plain, &token) != nil {
		return refreshToken{}
	}
	return token
}
