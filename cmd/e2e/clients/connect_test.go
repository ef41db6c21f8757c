package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A distributed Connect worker copies a file through a topic into another file. It creates all its
// topics itself. A second worker finds the connectors and their offsets in the cluster, although a
// node was killed meanwhile, and goes on where the first one stopped.
func TestConnect(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	rest := "http://" + processtest.FreeAddress(t)
	config := properties(c, "group.id=workers", "listeners="+rest, "plugin.discovery=service_load",
		"config.storage.topic=connect-configs", "offset.storage.topic=connect-offsets", "status.storage.topic=connect-status",
		"key.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter=org.apache.kafka.connect.json.JsonConverter")
	source, err := os.Create(filepath.Join(c.Folder, "source.txt"))
	check(t, err)
	defer source.Close()
	sink := filepath.Join(c.Folder, "sink.txt")

	first := start(t, "first-worker", j.command("connect.cli.ConnectDistributed", config))
	putConnector(c, rest+"/connectors/source/config", map[string]string{
		"connector.class": "FileStreamSource", "file": source.Name(), "topic": "lines",
		"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "3",
	})
	putConnector(c, rest+"/connectors/sink/config", map[string]string{"connector.class": "FileStreamSink", "file": sink, "topics": "lines"})
	copyLines(c, source, sink, "first")
	first.Terminate()

	coordinator(c, "workers").Process.Kill()
	start(t, "second-worker", j.command("connect.cli.ConnectDistributed", config))
	copyLines(c, source, sink, "second")
}

// putConnector creates a connector, as soon as the worker is ready.
func putConnector(c *processtest.Cluster, url string, config map[string]string) {
	c.T.Helper()
	body, err := json.Marshal(config)
	check(c.T, err)
	c.Await("PUT "+url, func() error {
		request, err := http.NewRequest(http.MethodPut, url, bytes.NewReader(body))
		check(c.T, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := (&http.Client{Timeout: processtest.Patience}).Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if response.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("%s: %s", response.Status, answer)
		}
		return err
	})
}

// copyLines appends lines to the source file, and waits until the sink file equals it.
func copyLines(c *processtest.Cluster, source *os.File, sink, text string) {
	c.T.Helper()
	for i := range 1000 {
		_, err := fmt.Fprintln(source, text, i)
		check(c.T, err)
	}
	want, err := os.ReadFile(source.Name())
	check(c.T, err)
	c.Await("a copy of the "+text+" lines", func() error {
		got, err := os.ReadFile(sink)
		if err == nil && !bytes.Equal(got, want) {
			return fmt.Errorf("the sink's %d bytes differ from the source's %d", len(got), len(want))
		}
		return err
	})
}
