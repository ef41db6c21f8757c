package trial

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// maxOutputBytes is how much is kept of a process's output.
const maxOutputBytes = 1 << 20

// outputs has what the processes and scripts of a run have printed. Any goroutine may use it.
type outputs struct {
	mu sync.Mutex
	// texts has the end of each output by name, at most 2*maxOutputBytes.
	texts map[string][]byte
	taken atomic.Bool
	// repeats has the outputs of the runs that have checked a shortcut. decided: no more of those follow.
	repeats []*outputs
	decided bool
}

// ofSeed returns o at the first call, and then the outputs of a repeat. Those are kept until decide is called.
func (o *outputs) ofSeed() *outputs {
	run := o.ofFirstRun()
	o.mu.Lock()
	defer o.mu.Unlock()
	if run != o && !o.decided {
		o.repeats = append(o.repeats, run)
	}
	return run
}

func (o *outputs) decide() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.decided = true
}

// ofFirstRun returns o at the first call, and then outputs that nobody keeps.
func (o *outputs) ofFirstRun() *outputs {
	if o.taken.Swap(true) {
		return &outputs{}
	}
	return o
}

// output is the writer of one name.
type output struct {
	all  *outputs
	name string
}

// Write never fails.
func (o output) Write(text []byte) (int, error) {
	o.all.mu.Lock()
	defer o.all.mu.Unlock()
	kept := append(o.all.texts[o.name], text...)
	if len(kept) > 2*maxOutputBytes {
		kept = append([]byte("[earlier output is left out]\n"), kept[len(kept)-maxOutputBytes:]...)
	}
	o.all.texts[o.name] = kept
	return len(text), nil
}

// open returns the writer for a name.
func (o *outputs) open(name string) output {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.texts == nil {
		o.texts = map[string][]byte{}
	}
	o.texts[name] = nil
	return output{o, name}
}

func (o *outputs) isEmpty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, text := range o.texts {
		if len(text) > 0 {
			return false
		}
	}
	return true
}

// save writes NAME.log for each name, and a folder for each repeat.
func (o *outputs) save(folder string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	for name, text := range o.texts {
		if err := os.WriteFile(filepath.Join(folder, name+".log"), text, 0o666); err != nil {
			return err
		}
	}
	for i, repeat := range o.repeats {
		if err := repeat.save(filepath.Join(folder, fmt.Sprint("repeat-", i+1))); err != nil {
			return err
		}
	}
	return nil
}
