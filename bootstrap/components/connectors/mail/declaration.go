package mail

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mail/eml"
	"github.com/understudy-ha/understudy/plugins/component"
)

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	folder := fmt.Sprintf("%q %q", strings.ToLower(options.String("user")), folderName(options.String("directory")))
	return component.Declaration{
		Claim: &component.Claim{
			Kind: "mailbox and folder", Advice: "so each would move mails that the other has not read; use one workflow with the producer switch, or give each its own directory",
			Servers: []string{strings.TrimSuffix(options.String("url"), "/")}, DefaultPorts: []string{imapPorts.startTLS, imapPorts.implicit}, Names: []string{folder},
		},
		AvoidsDatabases: true,
		Origin: func(metadata func(string) string) (file, source string) {
			if metadata(metaFolder) == "" {
				return "", ""
			}
			return metadata(metaName), fmt.Sprintf("mail in %s from %.100s: %.100s", metadata(metaFolder), metadata(metaFrom), metadata(metaSubject))
		},
		ReadSample: func(_ context.Context, file string, most int) ([]*component.Delivery, string, error) {
			return readSample(readSelection(options), file, most)
		},
	}
}

// readSample returns the first messages of an .eml file.
func readSample(s selection, file string, most int) (deliveries []*component.Delivery, note string, err error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, "", err
	}
	if _, err := eml.Read(raw); err != nil && len(s.patterns) > 0 && s.takes(eml.Attachment{Name: filepath.Base(file)}) {
		return nil, "", fmt.Errorf("%s is not a mail: attach it to one, and save that as an .eml file", file)
	}
	found := s.tooLarge(int64(len(raw)), time.Now())
	if int64(len(raw)) <= s.maxSize {
		found = s.split(raw, time.Now())
	}
	for _, m := range found.messages[:min(most, len(found.messages))] {
		deliveries = append(deliveries, &component.Delivery{Parts: []*component.Message{m.part}, Fault: m.fault})
	}
	return deliveries, strings.TrimSuffix("the file is one mail, as a mail program saves it in an .eml file; "+found.leftOut, "; "), nil
}

// declareProducer declares no Receiver, because different addresses can lead to one mailbox.
func declareProducer(options *component.Config, _ component.Env) component.Declaration {
	return component.Declaration{AvoidsDatabases: true, Place: options.String("to")}
}
