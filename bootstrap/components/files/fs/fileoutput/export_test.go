package fileoutput

import (
	"syscall"

	"github.com/understudy-ha/understudy/plugins/component"
)

// FillDiskOnce leaves room for only half of the first text that the producer writes.
func FillDiskOnce(instance component.Component) {
	p, _ := instance.(*producer)
	open := p.openFile
	p.openFile = func(name string, flags int) (file, error) {
		p.openFile = open
		opened, err := open(name, flags)
		return halfFile{opened}, err
	}
}

type halfFile struct{ file }

func (f halfFile) Write(p []byte) (int, error) {
	n, _ := f.file.Write(p[:len(p)/2])
	return n, syscall.ENOSPC
}
