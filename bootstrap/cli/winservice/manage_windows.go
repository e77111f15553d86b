package winservice

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"
)

const (
	// restartDelay is the pause before Windows restarts a node that has failed.
	restartDelay = 2 * time.Second
	// shutdownTimeout is how long a shutdown of the machine waits for the node. The default of 10 s is less than stop.timeout.
	shutdownTimeout = 3 * time.Minute
	pollInterval    = 100 * time.Millisecond
)

// Install registers this program, with args, as a service that starts with the machine and restarts after a failure.
func Install(name string, args []string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	manager, err := mgr.Connect()
	if err != nil {
		return explain(name, err)
	}
	defer manager.Disconnect()
	service, err := manager.CreateService(name, program, mgr.Config{
		DisplayName: name, Description: "Understudy, an integration engine with a hot standby", StartType: mgr.StartAutomatic,
	}, args...)
	if err != nil {
		return explain(name, err)
	}
	defer service.Close()
	// Windows repeats the last action for all further failures.
	err = service.SetRecoveryActions([]mgr.RecoveryAction{{Type: mgr.ServiceRestart, Delay: restartDelay}}, uint32(time.Hour/time.Second))
	if err == nil {
		milliseconds := uint32(shutdownTimeout.Milliseconds())
		err = windows.ChangeServiceConfig2(service.Handle, windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, (*byte)(unsafe.Pointer(&milliseconds)))
	}
	if err == nil {
		_ = eventlog.Remove(name) // left by a service that was deleted with another tool
		err = eventlog.InstallAsEventCreate(name, eventlog.Error|eventlog.Warning|eventlog.Info)
	}
	if err != nil {
		return explain(name, errors.Join(err, service.Delete()))
	}
	return nil
}

// Start starts a service, and waits until its node is up.
func Start(ctx context.Context, name string) error {
	return with(name, func(service *mgr.Service) error {
		if err := service.Start(); err != nil && !errors.Is(err, windows.ERROR_SERVICE_ALREADY_RUNNING) {
			return err
		}
		state, err := await(ctx, service, func(state svc.State) bool { return state != svc.StartPending })
		if err == nil && state != svc.Running {
			return errors.New("the node has stopped; the Application event log has the reason")
		}
		return err
	})
}

// Stop stops a service cleanly, and waits until it has stopped.
func Stop(ctx context.Context, name string) error {
	return with(name, func(service *mgr.Service) error { return stop(ctx, service) })
}

// Remove stops a service and deletes it.
func Remove(ctx context.Context, name string) error {
	return with(name, func(service *mgr.Service) error {
		if err := stop(ctx, service); err != nil {
			return err
		}
		if err := service.Delete(); err != nil {
			return err
		}
		if err := eventlog.Remove(name); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	})
}

func stop(ctx context.Context, service *mgr.Service) error {
	state, err := await(ctx, service, func(state svc.State) bool { return state != svc.StartPending })
	if err == nil && state == svc.Running {
		_, err = service.Control(svc.Stop)
	}
	if err == nil {
		_, err = await(ctx, service, func(state svc.State) bool { return state == svc.Stopped })
	}
	return err
}

func await(ctx context.Context, service *mgr.Service, reached func(svc.State) bool) (svc.State, error) {
	for {
		status, err := service.Query()
		if err != nil || reached(status.State) {
			return status.State, err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

func with(name string, use func(*mgr.Service) error) error {
	manager, err := mgr.Connect()
	if err != nil {
		return explain(name, err)
	}
	defer manager.Disconnect()
	service, err := manager.OpenService(name)
	if err != nil {
		return explain(name, err)
	}
	defer service.Close()
	return explain(name, use(service))
}

func explain(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, windows.ERROR_ACCESS_DENIED):
		return fmt.Errorf("service %s: access is denied; run this command as an administrator", name)
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		return fmt.Errorf("service %s is not installed; install it, or name another with --name", name)
	case errors.Is(err, windows.ERROR_SERVICE_EXISTS):
		return fmt.Errorf("service %s is already installed; remove it, or choose another name with --name", name)
	}
	return fmt.Errorf("service %s: %w", name, err)
}
