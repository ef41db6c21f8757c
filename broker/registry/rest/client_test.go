package rest_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/broker/registry/rest"
)

func newClient(t *testing.T) *sr.Client {
	server := httptest.NewServer(rest.NewHandler(rest.NewMemory(), rest.Options{}))
	t.Cleanup(server.Close)
	return must(sr.NewClient(sr.URLs(server.URL)))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func wantError(t *testing.T, err error, want *sr.Error) {
	t.Helper()
	if got, ok := errors.AsType[*sr.ResponseError](err); !ok || got.ErrorCode != want.Code {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestFranzGoSchemas(t *testing.T) {
	ctx := t.Context()
	client := newClient(t)
	const file = "shop/money.proto"
	money := sr.Schema{Type: sr.TypeProtobuf, Schema: "syntax = \"proto3\";\r\n// Größe <1>\nmessage Money { int64 cents = 1; }"}
	order := sr.Schema{
		Type:           sr.TypeProtobuf,
		Schema:         `syntax = "proto3"; import "shop/money.proto"; message Order { Money price = 1; }`,
		References:     []sr.SchemaReference{{Name: file, Subject: file, Version: 1}},
		SchemaMetadata: &sr.SchemaMetadata{Properties: map[string]string{"owner": "shop"}},
	}
	wantEqual(t, must(client.CreateSchema(ctx, file, money)).Schema, money)
	created := must(client.CreateSchema(ctx, "orders-value", order))
	wantEqual(t, created, sr.SubjectSchema{Subject: "orders-value", Version: 1, ID: 2, GUID: created.GUID, Schema: order})

	wantEqual(t, must(client.Subjects(ctx)), []string{"orders-value", file})
	wantEqual(t, must(client.SchemaByID(ctx, 2)), order)
	wantEqual(t, must(client.SchemaByGUID(ctx, created.GUID)).Schema, order)
	wantEqual(t, must(client.SchemaIDsByGUID(ctx, created.GUID)), []sr.ContextID{{Context: ".", ID: 2}})
	wantEqual(t, must(client.SchemaTextByID(ctx, 1)), money.Schema)
	wantEqual(t, must(client.SchemaTextByVersion(ctx, file, -1)), money.Schema)
	wantEqual(t, must(client.LookupSchema(ctx, "orders-value", order)), created)
	wantEqual(t, must(client.SchemaReferences(ctx, file, 1)), []sr.SubjectSchema{created})
	wantEqual(t, must(client.AllSchemas(sr.WithParams(ctx, sr.SubjectPrefix("ord")))), []sr.SubjectSchema{created})
	wantEqual(t, len(must(client.SupportedTypes(ctx))), 3)

	broken := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Money { string cents = 1; }`}
	verdict := must(client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), file, -2, broken))
	if verdict.Is || len(verdict.Messages) == 0 {
		t.Errorf("got %+v, want reasons", verdict)
	}
	_, err := client.CreateSchema(ctx, file, broken)
	wantError(t, err, sr.ErrIncompatibleSchema)

	wantError(t, client.DeleteSchema(ctx, file, 1, sr.SoftDelete), sr.ErrReferenceExists)
	wantEqual(t, must(client.DeleteSubject(ctx, "orders-value", sr.SoftDelete)), []int{1})
	wantEqual(t, must(client.DeleteSubject(ctx, "orders-value", sr.HardDelete)), []int{1})
	_, err = client.SchemaByID(ctx, 2)
	wantError(t, err, sr.ErrSchemaNotFound)
}

func TestFranzGoSettings(t *testing.T) {
	ctx := t.Context()
	client := newClient(t)
	full := []sr.CompatibilityResult{{Subject: "a", Level: sr.CompatFull, Normalize: true}}
	wantEqual(t, client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull, Normalize: true}, "a"), full)
	wantEqual(t, client.Compatibility(ctx, "a"), full)
	wantEqual(t, client.ResetCompatibility(ctx, "a"), full)
	wantError(t, client.Compatibility(ctx, "a")[0].Err, sr.ErrSubjectLevelCompatibilityNotConfigured)

	wantEqual(t, client.SetMode(ctx, sr.ModeImport), []sr.ModeResult{{Mode: sr.ModeImport}})
	imported := must(client.CreateSchemaWithIDAndVersion(ctx, "a", sr.Schema{Schema: `"int"`}, 40, 4))
	wantEqual(t, fmt.Sprintf("id %d, version %d", imported.ID, imported.Version), "id 40, version 4")
	wantEqual(t, client.ResetMode(ctx), []sr.ModeResult{{Mode: sr.ModeImport}})
	wantEqual(t, must(client.CreateSchema(ctx, "a", sr.Schema{Schema: `"long"`})).ID, 41)
}
