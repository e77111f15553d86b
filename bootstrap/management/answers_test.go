package management

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestSharedAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s shared
		asked, answer := 0, &controlv1.StatusResponse{}
		ask := func(ctx context.Context) (proto.Message, error) {
			if _, limited := ctx.Deadline(); !limited || ctx.Err() != nil {
				t.Error("the question ends with the one who asks first, or never")
			}
			asked++
			return answer, errors.New("half of it")
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for range 10 {
			if got, err := s.get(gone, ask); got != answer || err == nil {
				t.Errorf("got %v, %v", got, err)
			}
		}
		if asked != 1 {
			t.Errorf("ten within a second cost %d questions", asked)
		}
		time.Sleep(sharedFor)
		_, _ = s.get(t.Context(), ask)
		if asked != 2 {
			t.Errorf("after a second it was asked %d times", asked)
		}
		s.forget()
		_, _ = s.get(t.Context(), ask)
		if asked != 3 {
			t.Errorf("after a change it was asked %d times", asked)
		}
	})
}
