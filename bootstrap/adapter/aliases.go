package adapter

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

type PartFailure = ports.PartFailure
type PartErrors = ports.PartErrors
type ContentError = ports.ContentError
type Postponing = ports.Postponing
type Memory = ports.Memory
type MemoryUser = ports.MemoryUser
type Vacancy = ports.Vacancy
type Spec = ports.Spec
type Traits = ports.Traits
type Factory = ports.Factory
type Inspector = ports.Inspector
type Inspection = ports.Inspection
type Failed = ports.Failed
type FailedStore = ports.FailedStore
type Forms = ports.Forms
type Gathering = ports.Gathering
type Gatherer = ports.Gatherer
type Batch = ports.Batch
type Codec = ports.Codec
type Readable = ports.Readable
type Sized = ports.Sized
type BoundedCodec = ports.BoundedCodec
type CredentialCarrier = ports.CredentialCarrier
type CredentialCodec = ports.CredentialCodec
type Run = ports.Run
type Weaver = ports.Weaver
type MessageWeaver = ports.MessageWeaver
type LogWeaver = ports.LogWeaver
type Attempt = ports.Attempt
type Entry = ports.Entry
type Mirror = ports.Mirror
type Introducer = ports.Introducer
type Pipeline = ports.Pipeline
type Resumer = ports.Resumer
type History = ports.History
type Delivery = ports.Delivery
type Consumer = ports.Consumer
type Rescanner = ports.Rescanner
type Service = ports.Service
type PureService = ports.PureService
type MergingService = ports.MergingService
type Producer = ports.Producer
type FencedError = ports.FencedError
type Gate = ports.Gate
type Connector = ports.Connector

var InTurn = ports.InTurn
var IsContent = ports.IsContent
var RetryAfter = ports.RetryAfter
var Recover = ports.Recover
var IsPartlyDelivered = ports.IsPartlyDelivered
var NewMemory = ports.NewMemory
var WithMemory = ports.WithMemory
var MemoryIn = ports.MemoryIn
var WithVacancy = ports.WithVacancy
var VacancyIn = ports.VacancyIn
var EscapeID = ports.EscapeID
var IsEscapedID = ports.IsEscapedID
var UnescapeID = ports.UnescapeID
var WithForms = ports.WithForms
var FormsIn = ports.FormsIn
var WithGathering = ports.WithGathering
var WithoutGathering = ports.WithoutGathering
var GatheringOf = ports.GatheringOf
var IsMark = ports.IsMark
var WriteMark = ports.WriteMark
var StopMark = ports.StopMark
var IsLast = ports.IsLast
var WithLast = ports.WithLast
var Explain = ports.Explain
var ReasonForSender = ports.ReasonForSender
var AttemptOf = ports.AttemptOf
var RetriesServices = ports.RetriesServices
var WithRetriesServices = ports.WithRetriesServices
var WithTriesAgain = ports.WithTriesAgain
var TriesAgain = ports.TriesAgain
var ParseTerm = ports.ParseTerm
var WithHistory = ports.WithHistory
var HistoryIn = ports.HistoryIn
var WithGate = ports.WithGate
var StillLeads = ports.StillLeads
var MissingConnection = ports.MissingConnection
var Stopping = ports.Stopping
var WithStopping = ports.WithStopping
var ErrPayloadTooLarge = ports.ErrPayloadTooLarge
var ErrNotTaken = ports.ErrNotTaken
var ErrMirrored = ports.ErrMirrored
var ErrIDReused = ports.ErrIDReused
var ErrEndOfInput = ports.ErrEndOfInput
var ErrGateShut = ports.ErrGateShut
var ErrFenced = ports.ErrFenced
var ErrNobodyWaits = ports.ErrNobodyWaits
var ErrStopping = ports.ErrStopping
var ErrWorkflowStopping = ports.ErrWorkflowStopping
var ErrNotSent = ports.ErrNotSent
var ErrNoSuchFailed = ports.ErrNoSuchFailed
var ErrStoreFull = ports.ErrStoreFull
var ErrNotLeading = ports.ErrNotLeading
var ErrRefused = ports.ErrRefused

const MetaParentID = ports.MetaParentID
const HeaderMessageID = ports.HeaderMessageID
const AnyContent = ports.AnyContent
const ReleasedForms = ports.ReleasedForms
const PartForms = ports.PartForms
const RowForms = ports.RowForms
const NewestForms = ports.NewestForms
const MetaMessageID = ports.MetaMessageID
const MetaTerm = ports.MetaTerm
const MetaPossibleDuplicate = ports.MetaPossibleDuplicate
const MetaError = ports.MetaError
const MetaErrorStep = ports.MetaErrorStep
const StopPrefix = ports.StopPrefix
const TrialPrefix = ports.TrialPrefix
const MemoryPrefix = ports.MemoryPrefix
const SurvivedMark = ports.SurvivedMark

type Component = spec.Component
type Takeover = spec.Takeover
type Acknowledge = spec.Acknowledge
type Config = spec.Config
type ErrorHandler = spec.ErrorHandler
type FailedConfig = spec.FailedConfig
type Restart = spec.Restart
type Throttle = spec.Throttle
type MetricsConfig = spec.MetricsConfig
type Retry = spec.Retry
type ChannelConfig = spec.ChannelConfig
type WorkflowConfig = spec.WorkflowConfig
type ServiceConfig = spec.ServiceConfig

var Canonical = spec.Canonical
var Load = spec.Load
var SecretVariables = spec.SecretVariables
var ReplaceVariables = spec.ReplaceVariables
var KeepVariables = spec.KeepVariables
var Check = spec.Check
var ParseSize = spec.ParseSize

const WordStore = spec.WordStore
const WordSource = spec.WordSource
const WordPass = spec.WordPass
const TakeoverReplay = spec.TakeoverReplay
const TakeoverHold = spec.TakeoverHold
const TakeoverDrop = spec.TakeoverDrop
const AcknowledgeByKind = spec.AcknowledgeByKind
const AcknowledgeLate = spec.AcknowledgeLate
const AcknowledgeEarly = spec.AcknowledgeEarly

type Account = stats.Account
type Slice = stats.Slice
type Unconnected = stats.Unconnected

func FailedReason(reason string) (step, text string, failed bool) {
	f, failed := flow.ParseReason(reason)
	return f.Step, f.Text, failed
}

type EditableStore = ports.EditableStore
