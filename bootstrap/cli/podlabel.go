package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/internal/kubeapi"
	"github.com/understudy-ha/understudy/internal/wait"
)

// roleLabel is the label of a pod that holds the role of its node.
const roleLabel = "understudy/role"

// newPodLabelCommand is for hooks.on.role in Kubernetes: with the label a Service can send everything to the master's pod.
func (p Process) newPodLabelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "pod-label ROLE", Short: "label this Kubernetes pod with the role of its node", Args: usageArgs(cobra.MinimumNArgs(1)),
		Long: "Made for hooks.on.role=" + p.Name + " pod-label, which adds the role, the term and the master. A Service that selects the label\n" +
			roleLabel + "=master follows the master. The pod of a master removes the label from the previous master's pod, whose machine may be lost. The\n" +
			"service account has to be allowed to get, list and patch pods. POD_NAME names the pod if its host name does not.",
		ValidArgs: []string{"master", "standby", "stopped"},
		RunE: func(cmd *cobra.Command, args []string) error {
			pod, err := p.thisPod(kubeapi.ServiceAccount)
			if err != nil {
				return usageError{err}
			}
			if err := pod.label(cmd.Context(), pod.name, args[0]); err != nil || args[0] != "master" {
				return err
			}
			return pod.replaceOthers(cmd.Context())
		},
	}
}

// pod is a pod as its own service account reaches it.
type pod struct {
	// pods is the path of all pods of the namespace.
	pods, name string
	client     *kubeapi.Client
}

// thisPod reads the pod's identity, in its environment and in the folder of the service account.
func (p Process) thisPod(account string) (pod, error) {
	env := func(key string) string {
		value, _ := p.Env(key)
		return value
	}
	access, err := kubeapi.InPod(env, account)
	if err != nil {
		return pod{}, err
	}
	hostname, err := os.Hostname()
	return pod{
		pods: "/api/v1/namespaces/" + url.PathEscape(access.Namespace) + "/pods", name: cmp.Or(env("POD_NAME"), hostname), client: kubeapi.NewClient(access),
	}, err
}

// labelPatience is how long a label is tried again; hooks.timeout ends it earlier, if that is shorter.
const labelPatience = 25 * time.Second

// label sets the role label of a pod.
func (p pod) label(ctx context.Context, name, role string) error {
	patch := map[string]any{"metadata": map[string]any{"labels": map[string]string{roleLabel: role}}}
	return p.ask(ctx, http.MethodPatch, "/"+url.PathEscape(name), patch, new(any))
}

// podObject has the fields of a pod that are used here. Its owner is its StatefulSet.
type podObject struct {
	Metadata struct {
		Name            string
		OwnerReferences []struct{ UID string }
	}
}

func (o podObject) owner() string {
	if len(o.Metadata.OwnerReferences) == 0 {
		return ""
	}
	return o.Metadata.OwnerReferences[0].UID
}

// replaceOthers takes the label of the master from other pods of the same StatefulSet: one whose machine is lost cannot do so itself, and
// Kubernetes would send requests there for most of a minute.
func (p pod) replaceOthers(ctx context.Context) error {
	var self podObject
	if err := p.ask(ctx, http.MethodGet, "/"+url.PathEscape(p.name), nil, &self); err != nil {
		return err
	}
	var masters struct{ Items []podObject }
	if err := p.ask(ctx, http.MethodGet, "?labelSelector="+url.QueryEscape(roleLabel+"=master"), nil, &masters); err != nil {
		return err
	}
	var errs []error
	for _, other := range masters.Items {
		if other.Metadata.Name != p.name && other.owner() != "" && other.owner() == self.owner() {
			errs = append(errs, p.label(ctx, other.Metadata.Name, "replaced"))
		}
	}
	return errors.Join(errs...)
}

// askTime is how long one request may take.
const askTime = 5 * time.Second

// ask sends a request to the API server. A request without an answer is repeated: without the label the master's requests go elsewhere.
func (p pod) ask(ctx context.Context, method, path string, body, answer any) error {
	var err error
	began := time.Now()
	for range wait.Attempts(ctx, 100*time.Millisecond, 2*time.Second) {
		asking, cancel := context.WithTimeout(ctx, askTime)
		err = p.client.Do(asking, method, p.pods+path, body, answer)
		cancel()
		code := kubeapi.Refused(err)
		permanent := code != 0 && code < 500 && code != http.StatusTooManyRequests && code != http.StatusConflict
		if err == nil || permanent || time.Since(began) >= labelPatience {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("label the pod: %w", err)
	}
	return nil
}
