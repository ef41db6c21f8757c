package main

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/registry/rest"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

var schemaFiles = map[string]string{
	"key.avsc":     `"string"`,
	"order.avsc":   "\ufeff{\"type\": \"record\", \"name\": \"Order\",\r\n" + `"fields": [{"name": "id", "type": "long"}, {"name": "at", "type": ["null", "Place"], "default": null}]}`,
	"place.avsc":   `{"type": "record", "name": "Place", "fields": [{"name": "city", "type": "string"}]}`,
	"order.proto":  `syntax = "proto3"; import "in/place.proto"; message Other {} message Order { int32 id = 1; Place at = 2; }`,
	"order.json":   `{"properties": {"id": {"type": "integer"}, "at": {"$ref": "in/place.json"}}}`,
	"avro.json":    `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}`,
	"nothing.avsc": `"null"`,

	"in/place.proto": `syntax = "proto3"; message Place { string city = 1; }`,
	"in/place.json":  `{"properties": {"city": {"$ref": "city.json#/definitions/name"}}}`,
	"in/city.json":   `{"definitions": {"name": {"type": "string"}}}`,
}

// schemaShell runs commands against one node and one registry, in a folder with the schemaFiles.
type schemaShell struct {
	*testing.T
	client  *client.Client
	connect []string
}

func newSchemaShell(t *testing.T, registry http.Handler) schemaShell {
	_, cl, connect := oneTopic(t)
	server := httptest.NewServer(registry)
	t.Cleanup(server.Close)
	t.Setenv("REPRISE_REGISTRY", server.URL)
	t.Chdir(t.TempDir())
	for name, text := range schemaFiles {
		_ = os.MkdirAll(filepath.Dir(name), 0o700) // the write reports a failure
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return schemaShell{t, cl, connect}
}

func (s schemaShell) topic(name string) {
	s.Helper()
	if err := s.client.CreateTopic(s.Context(), name, client.TopicOptions{Partitions: 1}); err != nil {
		s.Fatal(err)
	}
}

// expect runs a command line, and checks its exit code and a part of all that it prints. It returns standard output.
func (s schemaShell) expect(input, line string, code int, want string) string {
	s.Helper()
	c := call(s.Context(), strings.NewReader(input), slices.Concat(strings.Fields(line), s.connect)...)
	if c.code != code || !strings.Contains(c.stdout+c.says, want) {
		s.Errorf("%s: exit code %d with\n%s%s\nwant %d with\n%s", line, c.code, c.stdout, c.says, code, want)
	}
	return c.stdout
}

func ownRegistry() http.Handler { return rest.NewHandler(rest.NewMemory(), rest.Options{}) }

func TestSchemasFromProduceToConsumeAndBack(t *testing.T) {
	for name, registry := range map[string]http.Handler{"own": ownRegistry(), "foreign": srfake.NewRegistry().Handler()} {
		t.Run(name, func(t *testing.T) {
			s := newSchemaShell(t, registry)
			for i, c := range []struct{ file, ending string }{{"order.avsc", ""}, {"order.json", ""}, {"order.proto#Order", `,"@type":"Order"`}} {
				topic := fmt.Sprint("t", i)
				s.topic(topic)
				s.topic(topic + "-copy")
				produce := "produce --format %k=%v --null GONE --key-schema key.avsc --topic " + topic + " --schema " + c.file
				s.expect("\ufeffann={\"id\": 1, \"at\": {\"city\": \"<Å\\u001b\\u009b>\"}}\r\n\r\nann=GONE\r\n", produce, 0, "2 records acknowledged")
				s.expect("a=GONE\n\n"+`b={"id": 2, "at": {"city": 3}}`, produce, 1, `line 3: the value does not fit its schema: `)
				s.expect(`b={"id": 2, "at": {"city": 3}}`, produce, 1, `field "at.city"`)

				consume := "consume --until-end --topic " + topic
				s.expect("", consume+` --decode --decode-key --null GONE --format %k=%v\n`, 0,
					`"ann"={"id":1,"at":{"city":"<Å\u001b\u009b>"}`+c.ending+"}\n\"ann\"=GONE\n")
				lines := s.expect("", consume+" --decode --decode-key --format json", 0, `"key":"ann","key_schema_id":1,"value":null}`)
				s.expect(lines, "produce --format json --topic "+topic+"-copy", 0, "3 records acknowledged")
				plain := s.expect("", consume+" --format json", 0, "")
				copied := strings.ReplaceAll(plain, `"`+topic+`"`, `"`+topic+`-copy"`)
				s.expect("", consume+"-copy --format json", 0, copied)
			}
		})
	}
}

func TestChoiceOfSchema(t *testing.T) {
	s := newSchemaShell(t, ownRegistry())
	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{"--schema latest", 1, `subject "t-value": Subject 't-value' not found`},
		{"--schema avro.json", 0, "1 records"},
		{"--schema order.avsc", 0, "1 records"},
		{"--schema latest", 0, "1 records"},
		{"--schema version:1", 0, "1 records"},
		{"--schema id:2", 0, "1 records"},
		{"--schema 1", 0, "1 records"},
		{"--schema order.proto#Order --subject other", 0, "1 records"},
		{"--schema latest#Order --subject other", 0, "1 records"},
		{"--subject other", 1, `message Other: unknown field "id"`},
		{"--schema key.avsc", 1, "HTTP 409"},
		{"--schema id:9", 1, "schema 9: "},
		{"--schema latest#Order", 1, "the schema is Avro"},
		{"--schema order.proto#Pear", 2, `its messages are ["Other" "Order"]`},
		{"--schema lastest", 2, "neither a file nor"},
		{"--schema 1 --subject other", 2, "write version:1"},
		{"--schema latest --registry localhost:1", 2, "give a URL"},
	} {
		s.expect(`{"id": 7}`, "produce --topic t "+c.flags, c.code, c.says)
	}
	var ids []string
	for line := range strings.Lines(s.expect("", "consume --topic t --until-end --decode --format json", 0, "")) {
		_, id, _ := strings.Cut(strings.TrimSuffix(line, "}\n"), `"value_schema_id":`)
		ids = append(ids, id)
	}
	if got := strings.Join(ids, " "); got != "1 2 2 1 2 1 4 4" {
		t.Errorf("the records have the schemas %s", got)
	}
}

func TestRecordsThatCannotBeDecoded(t *testing.T) {
	s := newSchemaShell(t, ownRegistry())
	s.expect("a", "produce --topic t --schema key.avsc", 0, "")
	s.expect("\x1b[2J\n\x00\x00\x00\x00\x09\n\x00\x00\x00\x00\x01\x7e", "produce --topic t", 0, "")
	s.expect("b", "produce --topic t --schema latest", 0, "")
	s.expect(`{"value": 17}`, "produce --topic t --schema latest --format json", 1, "17 is no string")
	const consume = "consume --topic t --decode --from earliest "
	s.expect("", consume+"--until-end", 1, `partition 0, offset 1: cannot decode the value: it begins with "\x1b[2J"`)
	s.expect("", consume+"--until-end --skip-undecodable", 0, "\"a\"\n\"b\"\n")
	s.expect("", consume+"--until-end --skip-undecodable", 0, "offset 3: cannot decode the value: it does not fit schema 1: the data ends")
	s.expect("", consume+"--group g", 1, "committed t/0 at offset 1\n")
	s.expect("", consume+"--group g --skip-undecodable --max 1", 0, "committed t/0 at offset 5\n")

	// Neither an outage nor a wrong address is a reason to skip a record.
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	s.expect("", consume+"--until-end --skip-undecodable --registry "+other.URL, 1, "cannot use the schema registry")
	s.expect("", "consume --topic t --registry "+other.URL, 2, "needs --decode")
}

func TestNullValueAndSchemaInHeader(t *testing.T) {
	registry := ownRegistry()
	s := newSchemaShell(t, registry)
	s.expect("null", "produce --topic t --schema nothing.avsc", 0, "")
	answer := httptest.NewRecorder()
	registry.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/schemas/ids/1", nil))
	_, guid, _ := strings.Cut(answer.Body.String(), `"guid":`)
	inHeader := `"value":null,"value_schema_id":` + guid[:len(`""`)+36] + "}\n"
	s.expect("{"+inHeader+`{"value": null}`, "produce --topic t --format json", 0, "")
	s.expect("", "consume --topic t --until-end --format json", 0, `"value":"","headers":[{"key":"__value_schema_id"`)
	for _, want := range []string{`"value":null,"value_schema_id":1}`, `"key":null,` + inHeader, `"value":null}`} {
		s.expect("", "consume --topic t --until-end --decode --format json", 0, want)
	}
}

// The registry is always on loopback. What changes is where the cluster is said to be; nothing connects to that.
func TestWhoGetsTheClustersPassword(t *testing.T) {
	var got atomic.Value
	guarded := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		user, password, given := q.BasicAuth()
		if given {
			got.Store(user + ":" + password)
		}
		if !strings.HasPrefix(q.URL.Path, "/foreign") {
			w.Header().Set("WWW-Authenticate", rest.Challenge)
		}
		if !given && !strings.HasPrefix(q.URL.Path, "/open") {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"schema": "\"int\""}`)
	})
	plain, secure := httptest.NewServer(guarded), httptest.NewTLSServer(guarded)
	defer plain.Close()
	defer secure.Close()
	moved := httptest.NewServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer moved.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ node, flags, gets, says string }{
		{"localhost", plain.URL, "ann:secret", ""},
		{"localhost", plain.URL + "/foreign", "", "--registry-login"},
		{"localhost", plain.URL + "/open", "", ""},
		{"localhost", secure.URL + " --tls-ca " + ca, "ann:secret", ""},
		{"localhost", secure.URL + " --registry-ca " + ca, "ann:secret", ""},
		{"localhost", secure.URL, "", "certificate"},
		{"localhost", plain.URL + " --tls", "", "--registry-login"},
		{"localhost", moved.URL, "", "HTTP 307"},
		{"node.invalid", plain.URL, "", "--registry-login"},
		{"node.invalid", secure.URL + " --tls-ca " + ca, "", "--registry-login"},
		{"node.invalid", plain.URL + " --registry-login", "ann:secret", ""},
		{"node.invalid", strings.Replace(plain.URL, "//", "//key:a%2Fb@", 1), "key:a/b", ""},
	} {
		got.Store("")
		var f consumeFlags
		cmd := &cobra.Command{}
		f.register(cmd)
		f.decoding.register(cmd)
		if err := cmd.ParseFlags(strings.Fields("--bootstrap " + c.node + ":1 --registry " + c.flags)); err != nil {
			t.Fatal(err)
		}
		f.timeout = time.Minute
		f.credentials.Login = rpc.Password("ann", "secret")
		registry, err := f.decoding.flags.open(&f.connection, nil)
		if err == nil {
			_, err = registry.ByID(t.Context(), schema.NumberID(1), "")
		}
		if got.Load() != c.gets || (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s, %s: the registry gets %q, error %v; want %q and %q", c.node, c.flags, got.Load(), err, c.gets, c.says)
		}
	}
}

// Two clusters run on one host, and only one can have the usual port for its registry.
func TestGuessedRegistryMustBeTheClusters(t *testing.T) {
	var owner atomic.Value
	s := newSchemaShell(t, rest.NewHandler(rest.NewMemory(), rest.Options{ClusterID: func() string { return owner.Load().(string) }}))
	address := os.Getenv(registryVariable)
	t.Setenv(registryVariable, "")
	t.Setenv(usualRegistryVariable, "")
	defer func(port string) { usualRegistryPort = port }(usualRegistryPort)
	usualRegistryPort = address[strings.LastIndex(address, ":")+1:]

	owner.Store("another cluster")
	s.expect(`{"id": 1}`, "produce --topic t --schema avro.json", 1, "does not belong to this cluster")
	s.expect(`{"id": 1}`, "produce --topic t --schema latest --registry "+address, 1, "not found")

	m, err := s.client.Metadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	owner.Store(m.GetClusterId())
	s.expect(`{"id": 1}`, "produce --topic t --schema avro.json", 0, "")
	s.expect("", "consume --topic t --until-end --decode", 0, `{"id":1}`)

	owner.Store("another cluster")
	s.expect("", "consume --topic t --until-end --decode --skip-undecodable", 1, "does not belong to this cluster")
}

func TestMistypedTopicRegistersNoSchema(t *testing.T) {
	s := newSchemaShell(t, rest.NewHandler(rest.NewMemory(), rest.Options{}))
	s.expect(`{"id": 1}`, "produce --topic typo --schema avro.json", 1, "typo")
	s.expect(`{"id": 1}`, "produce --topic t --subject typo-value", 1, "Subject 'typo-value' not found")
}
