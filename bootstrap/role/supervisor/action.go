package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Action controls or probes a warm program. It holds the words of a property: a signal name, a URL with an optional method before it, or a
// command.
type Action []string

var signalName = regexp.MustCompile(`^SIG[A-Z0-9]+$`)

// signal returns the name of the signal, or "" if the action is not a signal.
func (a Action) signal() string {
	if len(a) == 1 && signalName.MatchString(a[0]) {
		return a[0]
	}
	return ""
}

// request returns the URL and the optional method of an HTTP action. Both are empty for other actions.
func (a Action) request() (method, address string) {
	isURL := func(word string) bool {
		word = strings.ToLower(word)
		return strings.HasPrefix(word, "http://") || strings.HasPrefix(word, "https://")
	}
	switch {
	case len(a) == 1 && isURL(a[0]):
		return "", a[0]
	case len(a) == 2 && isURL(a[1]) && slices.Contains([]string{"GET", "POST", "PUT", "PATCH", "DELETE"}, a[0]):
		return a[0], a[1]
	}
	return "", ""
}

// Program returns the program of an action that is a command, and "" for any other.
func (a Action) Program() string {
	if _, address := a.request(); len(a) == 0 || address != "" || a.signal() != "" {
		return ""
	}
	return a[0]
}

func (a Action) validate() error {
	if name := a.signal(); name != "" {
		_, err := stopSignal(name)
		return err
	}
	if _, address := a.request(); address != "" {
		if u, err := url.Parse(address); err != nil || u.Hostname() == "" {
			return errors.New("is not a valid URL; want http://host:port/path")
		}
	}
	return nil
}

// call sends the request of an action, which succeeds with a 2xx status. A redirect is a failure, because a login page must not pass for a
// confirmation. body, if not nil, receives that of the response.
func call(ctx context.Context, method, address, term string, body io.Writer) error {
	request, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil {
		return err
	}
	if term != "" {
		request.Header.Set("Term", term)
	}
	client := http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("%s %s returned %s", method, request.URL.Redacted(), response.Status)
	}
	// A server may send its status before it has done the work.
	_, err = io.Copy(cmp.Or(body, io.Discard), response.Body)
	return err
}

// runCommand runs a command and waits for it, and kills its process group when ctx ends. An error includes the end of its output.
// If stdout is not nil, the standard output goes there instead.
func runCommand(ctx context.Context, words []string, dir string, env []string, stdout io.Writer) error {
	path, err := findProgram(words[0])
	if err != nil {
		return err
	}
	var output tail
	cmd := exec.CommandContext(ctx, path, words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, withEnvironment(env), cmp.Or[io.Writer](stdout, &output), &output
	cmd.WaitDelay = 100 * time.Millisecond // a process that it leaves behind may hold the output open
	release, err := startAsGroup(cmd)
	if err == nil {
		err = cmd.Wait()
		release()
	}
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s was killed: %w", words[0], context.Cause(ctx))
	case len(output) > 0:
		return fmt.Errorf("%s: %w: %q", words[0], err, strings.TrimSpace(string(output)))
	default:
		return fmt.Errorf("%s: %w", words[0], err)
	}
}

// tail keeps the last bytes that were written to it.
type tail []byte

func (t *tail) Write(data []byte) (int, error) {
	const size = 256
	*t = append(*t, data[max(len(data)-size, 0):]...)
	*t = (*t)[max(len(*t)-size, 0):]
	return len(data), nil
}
