package registry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// withParts returns a short JSON Schema that has so many parts. Its title tells it from others.
func withParts(parts, title int) Schema {
	return Schema{Type: format.JSON, Text: fmt.Sprintf(`{"title":"%d","examples":[0%s]}`, title, strings.Repeat(",0", parts-4))}
}

func TestCacheIsBoundedInParts(t *testing.T) {
	s := NewState(format.Parser)
	if _, err := s.Parse(withParts(5, 0)); err != nil {
		t.Fatal(err)
	}
	all := withParts(5, 0)
	for i := range 6 {
		e := Entry{Subject: "a", Version: Version(i + 1), ID: ID(i + 1), Schema: withParts(format.MaxParts*2/3, i)}
		applyAll(s, []Record{e.record()})
		all.References = append(all.References, Reference{Name: fmt.Sprint(i), Subject: "a", Version: e.Version})
	}
	wantCode(t, "references that only fit one by one", register(s, "b", all), InvalidSchema)
	if s.cache.parts > 2*format.MaxParts {
		t.Errorf("after the references, the cache holds %d parts", s.cache.parts)
	}
	_, err := s.Lookup("a", withParts(5, 0), false, false)
	wantCode(t, "a look-up that parses every version", err, SchemaNotFound)
	if s.cache.parts == 0 || s.cache.parts > maxCachedParts+format.MaxParts {
		t.Errorf("after the look-up, the cache holds %d parts", s.cache.parts)
	}
}

func TestStoredSchemaWithTooManyPartsIsServed(t *testing.T) {
	s := NewState(format.Parser)
	huge := withParts(format.MaxParts+1, 0)
	applyAll(s, []Record{Entry{Subject: "a", Version: 1, ID: 1, Schema: huge}.record()})
	if uses, err := s.ByID(1); err != nil || len(uses) != 1 || s.Resolved(uses[0].Schema).Text != huge.Text {
		t.Errorf("got %d versions and %v, want the stored text", len(uses), err)
	}
	wantCode(t, "registering it again", register(s, "a", huge), 0)
	wantCode(t, "registering it elsewhere", register(s, "b", huge), InvalidSchema)
}
