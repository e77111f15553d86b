package componentrpc

import (
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// encodeParts shares the content with the parts. Its error is a content failure.
func encodeParts(parts []*component.Message) (*componentv1.Parts, error) {
	out := &componentv1.Parts{Parts: make([]*componentv1.Part, len(parts))}
	for i, part := range parts {
		var err error
		if out.Parts[i], err = encodePart(part); err != nil {
			return nil, component.Content(fmt.Errorf("part %d: %w", i+1, err))
		}
	}
	return out, nil
}

func encodePart(part *component.Message) (*componentv1.Part, error) {
	if part == nil {
		return nil, errors.New("the part is nil")
	}
	if part.Stream != nil {
		return nil, errors.New("a stream works only in a component that is compiled into the node")
	}
	metadata, err := encodeFields(part.Metadata, 0)
	if err != nil {
		return nil, fmt.Errorf("metadata %w", err)
	}
	out := &componentv1.Part{
		Content: part.Content, Metadata: metadata, Id: []byte(part.ID), Key: []byte(part.Key), Index: int64(part.Index), Total: int64(part.Total),
		Term: encodeTerm(part.Term), PossibleDuplicate: part.PossibleDuplicate, Origin: int64(part.Origin),
		Field: []byte(part.Field), Failure: encodeFailure(part.Err), Receipt: encodeReceipt(part.Receipt),
		TraceParent: []byte(part.Trace.Parent), TraceState: []byte(part.Trace.State),
	}
	if len(part.Evaluated) > 0 {
		out.Evaluated = make(map[string]*componentv1.Evaluation, len(part.Evaluated))
	}
	for option, result := range part.Evaluated {
		values, err := encodeValues(result.Values, 0)
		if err != nil {
			return nil, fmt.Errorf("option %s: %w", option, err)
		}
		out.Evaluated[option] = &componentv1.Evaluation{Values: values, Failure: encodeFailure(result.Err)}
	}
	return out, nil
}

func decodeParts(parts *componentv1.Parts) []*component.Message {
	out := make([]*component.Message, len(parts.GetParts()))
	for i, part := range parts.GetParts() {
		out[i] = decodePart(part)
	}
	return out
}

func decodePart(part *componentv1.Part) *component.Message {
	out := &component.Message{
		Content: part.GetContent(), Metadata: decodeFields(part.GetMetadata()), ID: string(part.GetId()), Key: string(part.GetKey()),
		Index: int(part.GetIndex()), Total: int(part.GetTotal()), Term: decodeTerm(part.GetTerm()), PossibleDuplicate: part.GetPossibleDuplicate(),
		Origin: int(part.GetOrigin()), Field: string(part.GetField()), Err: decodeFailure(part.GetFailure()), Receipt: decodeReceipt(part.GetReceipt()),
		Trace: component.TraceContext{Parent: string(part.GetTraceParent()), State: string(part.GetTraceState())},
	}
	if len(part.GetEvaluated()) > 0 {
		out.Evaluated = make(map[string]component.Evaluation, len(part.GetEvaluated()))
	}
	for option, result := range part.GetEvaluated() {
		out.Evaluated[option] = component.Evaluation{Values: decodeValues(result.GetValues()), Err: decodeFailure(result.GetFailure())}
	}
	return out
}

func encodeResponse(response component.Response) *componentv1.Response {
	out := &componentv1.Response{Status: int32(response.Status), Content: response.Content}
	for name, value := range response.Headers {
		out.Headers = append(out.Headers, &componentv1.Header{Name: []byte(name), Value: []byte(value)})
	}
	return out
}

func decodeResponse(response *componentv1.Response) component.Response {
	out := component.Response{Status: int(response.GetStatus()), Headers: map[string]string{}, Content: response.GetContent()}
	for _, header := range response.GetHeaders() {
		out.Headers[string(header.GetName())] = string(header.GetValue())
	}
	return out
}

func encodeTerm(term component.Term) *componentv1.Term {
	return &componentv1.Term{Number: term.Number, Node: []byte(term.Node)}
}

func decodeTerm(term *componentv1.Term) component.Term {
	return component.Term{Number: term.GetNumber(), Node: string(term.GetNode())}
}
