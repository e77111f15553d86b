package contract

import (
	"google.golang.org/grpc/encoding"

	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/profiler"
	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// There and back again, for the tests of the translations.
var (
	ToAndFromPremain        = func(v Premain) Premain { return fromPremain(toPremain(v)) }
	ToAndFromManifest       = func(v Manifest) Manifest { return fromManifest(toManifest(v)) }
	ToAndFromJoinpoint      = func(v profiler.Joinpoint) profiler.Joinpoint { return fromJoinpoint(toJoinpoint(v)) }
	ToAndFromHostReport     = func(v HostReport) HostReport { return fromHostReport(toHostReport(v)) }
	ToAndFromRoleReport     = func(v RoleReport) RoleReport { return fromRoleReport(toRoleReport(v)) }
	ToAndFromElectionStatus = func(v ElectionStatus) ElectionStatus { return fromElectionStatus(toElectionStatus(v)) }
	ToAndFromMirrorConfig   = func(v MirrorConfig) MirrorConfig { return fromMirrorConfig(toMirrorConfig(v)) }
	ToAndFromOp             = func(v Op) Op { return fromCommitRequest(toCommitRequest(v)) }
	ToAndFromEntry          = func(v Entry) Entry { return clusterproto.ToEntry(clusterproto.FromEntry(&v)) }
	ToAndFromMirrorState    = func(v MirrorState) MirrorState { return fromMirrorState(toMirrorState(v)) }
	ToAndFromMirrorStatus   = func(v MirrorStatus) MirrorStatus { return fromMirrorStatus(toMirrorStatus(v)) }
	FromStatus              = fromStatus
	ToStatus                = toStatus
	ToHclog                 = toHclog
	ByHand                  = byHand
)

// CommitCodec is the codec of the stream of commits.
func CommitCodec() encoding.CodecV2 { return commitCodec{encoding.GetCodecV2("proto")} }

// ToAndFromStep is the same for one step event.
func ToAndFromStep(v profiler.StepEvent) profiler.StepEvent {
	return fromSteps(toSteps([]profiler.StepEvent{v}))[0]
}

// MaxStepsInMessage is how many steps go into one message.
const MaxStepsInMessage = maxStepsInMessage

// AgentServer serves an agent without go-plugin.
func AgentServer(agent Agent) profilerv1.AgentServiceServer { return &agentServer{impl: agent} }
