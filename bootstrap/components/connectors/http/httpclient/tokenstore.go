package httpclient

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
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
	// onDisk is the serial in the file, as far as this process has seen it.
	onDisk uint64
}

func newTokenStore(shared *Shared, c oauth2Config) *tokenStore {
	derive := func(purpose string) [sha256.Size]byte {
		return sha256.Sum256(fmt.Appendf(nil, "understudy oauth2 %s %x %x", purpose, c.key, c.refreshToken()))
	}
	id, key := derive("id"), derive("key")
	block, _ := aes.NewCipher(key[:]) // neither call fails with a key of 32 bytes
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return &tokenStore{shared: shared, id: hex.EncodeToString(id[:16]), cipher: aead, newest: refreshToken{Value: c.refreshToken()}}
}

func (s *tokenStore) file() string       { return filepath.Join(s.shared.TokenDir, s.id) }
func (s *tokenStore) mirrorPath() string { return "/oauth2/" + s.id } // no component's path begins with a slash

// load returns the newest token of this process, the file and the mirror. It fails if the file cannot be read: some servers revoke all
// tokens of a login when they are sent an old one.
func (s *tokenStore) load() (string, error) {
	if mirror := s.shared.currentMirror(); mirror != nil {
		s.adopt(s.open(mirror.Recall(s.mirrorPath())))
	}
	if s.shared.TokenDir != "" {
		sealed, err := os.ReadFile(s.file())
		if err != nil && !errors.Is(err, fs.ErrNotExist) && s.newest.Serial == 0 {
			return "", fmt.Errorf("read the refresh token: %w", err)
		}
		stored := s.open(string(sealed))
		s.onDisk = stored.Serial
		s.adopt(stored)
	}
	return s.newest.Value, nil
}

func (s *tokenStore) adopt(token refreshToken) {
	if token.Serial > s.newest.Serial {
		s.newest = token
	}
}

// rotate notes the token that a server has sent.
func (s *tokenStore) rotate(value string) {
	if value != "" && value != s.newest.Value {
		s.newest = refreshToken{Serial: s.newest.Serial + 1, Value: value}
	}
}

// save writes the newest token to the file and to the mirror, where they have an older one. It does not end with ctx: the server has
// invalidated the older token already.
func (s *tokenStore) save(ctx context.Context) error {
	return errors.Join(s.saveFile(), s.saveMirror(ctx))
}

func (s *tokenStore) saveFile() error {
	if s.shared.TokenDir == "" || s.onDisk >= s.newest.Serial {
		return nil
	}
	if err := os.MkdirAll(s.shared.TokenDir, 0o700); err != nil {
		return err
	}
	if err := durable.WriteFile(s.file(), []byte(s.seal())); err != nil {
		return err
	}
	s.onDisk = s.newest.Serial
	return durable.SyncFolder(filepath.Dir(s.shared.TokenDir))
}

func (s *tokenStore) saveMirror(ctx context.Context) error {
	mirror := s.shared.currentMirror()
	if mirror == nil || mirror.Format() < component.FormatParts || s.open(mirror.Recall(s.mirrorPath())).Serial >= s.newest.Serial {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), mirrorTimeout)
	defer cancel()
	return mirror.Remember(ctx, s.mirrorPath(), s.seal())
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
