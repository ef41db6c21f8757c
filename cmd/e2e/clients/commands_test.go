package clients

import (
	"os"
	"os/exec"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestCommandsAgreeWithConfluentSerializers(t *testing.T) {
	t.Parallel()
	libraries := installed(t, "python")
	c := processtest.NewCluster(t, 1, processtest.Setup{Registry: true})
	script := exec.Command("python3", "testdata/commands.py", c.Nodes[0].Program.Path(t), c.Bootstrap(), c.RegistryURLs(0)[0])
	script.Env = append(os.Environ(), "PYTHONPATH="+libraries)
	t.Log(processtest.Must(t, script, ""))
}
