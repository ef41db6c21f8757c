package catalog

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

// load returns a catalog with files of testdata, under the subjects s0, s1 and so on.
func load(t testing.TB, files ...string) (c *Catalog, encoders []*schema.Encoder) {
	t.Helper()
	c = New()
	for i, file := range files {
		e, err := c.Add(fmt.Sprint("s", i), "testdata/"+file)
		if err != nil {
			t.Fatal(err)
		}
		encoders = append(encoders, e)
	}
	return c, encoders
}

func serve(t testing.TB, c *Catalog) *Registry {
	t.Helper()
	r, err := c.Serve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

const zeros = "\x00\x00\x00\x00"

func TestFromJSONAndBack(t *testing.T) {
	for _, c := range []struct{ file, text, wire, back string }{
		{"order.avsc", `{"id": 3}`, "\x01\x06\x00", `{"id":3,"to":null,"@type":"shop.Order"}`},
		{"order.avsc", `{"to": {"city": "Ås"}, "id": 3}`, "\x01\x06\x02\x06Ås", `{"id":3,"to":{"city":"Ås"},"@type":"shop.Order"}`},
		{"order.avsc", `{"id": 3, "to": {"shop.Address": {"city": "A"}}}`, "\x01\x06\x02\x02A", `{"id":3,"to":{"city":"A"},"@type":"shop.Order"}`},
		{"key.avsc", `ann`, "\x01\x06ann", `ann`},
		{"key.avsc", `17`, "\x01\x0417", `17`},
		{"stock.avsc", `{"d":1,"c":2,"b":3,"a":9007199254740993}`, "\x01", `{"a":9007199254740993,"b":3,"c":2,"d":1}`},
		{"payment.avsc", `{"sum": 1.25, "at": 1000}`, "\x01\x02\x7d\xd0\x0f", `{"at":"1970-01-01T00:00:01Z","sum":1.25,"@type":"Payment"}`},
		{"shop/order.proto", `{"orderId": 3, "to": {"city": "A"}}`, "\x02\x00\x08\x03\x12\x03\x0a\x01A", `{"order_id":3,"to":{"city":"A"},"@type":"shop.Order"}`},
		{"shop/order.proto#shop.Order", `{"at": "1970-01-01T00:00:01Z"}`, "\x02\x00\x1a\x02\x08\x01", `{"order_id":0,"at":"1970-01-01T00:00:01Z","@type":"shop.Order"}`},
		{"shop/order.proto#Stock.Shelf", `{"items": {"b": 1, "a": 2}}`, "\x02\x04\x02\x00", `{"items":{"a":2,"b":1},"@type":"shop.Stock.Shelf"}`},
	} {
		catalog, encoders := load(t, c.file)
		r := serve(t, catalog)
		data, err := encoders[0].Encode([]byte(c.text))
		if back := r.Decode(data); err != nil || !bytes.HasPrefix(data, []byte(zeros+c.wire)) || string(back) != c.back {
			t.Errorf("%s, %s: %q, %v, and back %s; want %q and %s", c.file, c.text, data, err, back, zeros+c.wire, c.back)
		}
	}
}

// otherData is not what the schemas 1 (order.avsc) and 3 (order.proto) describe.
var otherData = []string{
	"", "pears", zeros + zeros, zeros + "\x09\x06\x00", zeros + "\x01\x06", zeros + "\x01\x06\x00more",
	zeros + "\x03\x02\x08", zeros + "\x03\x02\x01", zeros + "\x03\x00\x48\x01", zeros + "\x03\x00\x12\x02\x48\x01",
}

func TestOtherDataStays(t *testing.T) {
	c, _ := load(t, "order.avsc", "shop/order.proto")
	r := serve(t, c)
	for _, data := range otherData {
		if got := r.Decode([]byte(data)); string(got) != data {
			t.Errorf("%q has become %q", data, got)
		}
	}
}

// fromPython describes message F { int32 a_b = 1; google.protobuf.Empty c = 2; }, without JSON names.
const fromPython = "CgFmGhtnb29nbGUvcHJvdG9idWYvZW1wdHkucHJvdG8iMwoBRhILCgNhX2IYASABKAUSIQoBYxgCIAEoCzIWLmdvb2dsZS5wcm90b2J1Zi5FbXB0eWIGcHJvdG8z"

// The paths are those of Confluent's clients for Java and Python.
func TestRequestsOfClients(t *testing.T) {
	catalog, _ := load(t, "order.avsc", "shop/order.proto")
	r := serve(t, catalog)
	order := fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"long"},{"name":"to","type":`+
		`["null",{"type":"record","name":"Address","fields":[{"name":"city","type":{"type":"string","avro.java.string":"String"}}]}],"default":null}]}`)
	protobuf := func(text string) string {
		return fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q}`, `syntax = "proto3"; package shop; `+text)
	}
	for _, c := range []struct{ request, body, want string }{
		{"GET /schemas/types", "", `^200 .*PROTOBUF`},
		{"GET /schemas/ids/1?fetchMaxId=false&subject=other-value", "", `^200 .*city`},
		{"GET /schemas/ids/9?fetchMaxId=false", "", `^404 .*40403`},
		{"GET /subjects/s1/versions/latest", "", `^200 .*"id":3.*"subject":"shop/address.proto".*message Order`},
		{"GET /subjects/s1/versions/1/schema", "", `^200 syntax = "proto3"`},
		{"GET /subjects/shop%2Faddress.proto/versions/1?deleted=true&format=serialized", "", `^200 .*"schema":"[\w+/=]+"`},
		{"GET /associations/resources/-/orders", "", `^404 {"error_code":404`},
		{"POST /subjects/s0?normalize=false&deleted=false", order, `^200 .*"version":1,"id":1`},
		{"POST /subjects/s0?deleted=false", strings.Replace(order, "long", "int", 1), `^404 .*40403`},
		{"POST /subjects/copy?deleted=false", order, `^404 .*40401`},
		{"POST /subjects/copy-key/versions?normalize=false", order, `^200 .*"id":1,`},
		{"POST /subjects/shop%2Faddress.proto", protobuf("message Address { string city = 1; }"), `^200 .*"id":2`},
		{"POST /subjects/shop%2Faddress.proto", protobuf("message Address { string city = 2; }"), `^404`},
		{"POST /subjects/a/versions", `{"schema":"[\"shop.Order\"]","references":[{"name":"shop.Order","subject":"s0","version":1}]}`, `"id":4`},
		{"POST /subjects/b/versions", protobuf("message B { repeated .shop.B.NEntry n = 1; " +
			"message NEntry { option map_entry = true; string key = 1; int32 value = 2; } }"), `"id":5`},
		{"POST /subjects/c/versions", `{"schemaType":"JSON","schema":"{}"}`, `"id":6`},
		{"POST /subjects/d/versions", protobuf("nonsense"), `^422`},
		{"POST /subjects/d/versions", protobuf(`import "google/type/money.proto"; message D { google.type.Money m = 1; }`), `"id":7`},
		{"POST /subjects/f/versions", `{"schemaType":"PROTOBUF","schema":"` + fromPython + `"}`, `"id":8`},
		{"POST /subjects/e/versions", `{"schema":`, `^400 {"error_code"`},
	} {
		if got := call(t, r, c.request, c.body); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: %s; want %s", c.request, got, c.want)
		}
	}
	next := serve(t, catalog)
	if got := call(t, next, "GET /schemas/ids/4", ""); !strings.HasPrefix(got, "404") {
		t.Errorf("the next run has a schema of this one: %s", got)
	}
	for data, want := range map[string]string{
		"\x04\x00\x06\x00": `{"id":3,"to":null,"@type":"shop.Order"}`, "\x05\x00\x0a\x05\x0a\x01a\x10\x02": `{"n":{"a":2},"@type":"shop.B"}`, "\x06[1]": "[1]", "\x07\x00": `{"@type":"shop.D"}`,
		"\x08\x00\x08\x01": `{"a_b":1,"@type":"F"}`,
	} {
		if got := r.Decode([]byte(zeros + data)); string(got) != want {
			t.Errorf("%q has become %q, want %q", data, got, want)
		}
	}
}

// call returns the status and the body of the answer.
func call(t *testing.T, r *Registry, request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	q, _ := http.NewRequestWithContext(t.Context(), method, r.URL+path, strings.NewReader(body))
	q.SetBasicAuth("billing", "secret")
	answer, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return fmt.Sprintf("%d %s", answer.StatusCode, text)
}

func TestSchemaNamedByItsGUID(t *testing.T) {
	r := serve(t, New())
	answer := call(t, r, "POST /subjects/a/versions", `{"schema": "\"string\""}`)
	found := regexp.MustCompile(`"guid":"(.*?)"`).FindStringSubmatch(answer)
	if found == nil {
		t.Fatalf("no GUID in %s", answer)
	}
	guid, _ := hex.DecodeString(strings.ReplaceAll(found[1], "-", ""))
	if got := r.Decode([]byte("\x01" + string(guid) + "\x06ann")); string(got) != "ann" {
		t.Errorf("got %q, want ann", got)
	}
}

// A schema with the layout of a file may still mean something else.
func TestSchemasComeBackAsTheyWereRegistered(t *testing.T) {
	c, _ := load(t, "payment.avsc")
	client, err := sr.NewClient(sr.URLs(serve(t, c).URL))
	if err != nil {
		t.Fatal(err)
	}
	file, err := client.SchemaByID(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, subject := range []string{"s0", "other-value", "other-key"} {
		for _, text := range []string{strings.Replace(file.Schema, "millis", "micros", 1), `"int"`} {
			added, err := client.CreateSchema(t.Context(), subject, sr.Schema{Schema: text})
			if err != nil {
				t.Fatal(err)
			}
			if back, err := client.SchemaByID(t.Context(), added.ID); back.Schema != text {
				t.Errorf("%s: %s has come back as %s, %v", subject, text, back.Schema, err)
			}
		}
	}
}

func TestProgramCanAskForCompatibilityChecks(t *testing.T) {
	c, _ := load(t, "key.avsc")
	r := serve(t, c)
	call(t, r, "PUT /config/s0", `{"compatibility": "BACKWARD"}`)
	if got := call(t, r, "POST /subjects/s0/versions", `{"schema": "\"int\""}`); !strings.HasPrefix(got, "409") {
		t.Errorf("an incompatible schema gets %s", got)
	}
}
