package schema

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

type protobufCodec struct{ file linker.File }

func compile(name string, find protocompile.ResolverFunc) (protobufCodec, error) {
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(find)}
	files, err := compiler.Compile(context.Background(), name)
	if err != nil {
		return protobufCodec{}, err
	}
	return protobufCodec{files[0]}, nil
}

// parseProtobuf parses a schema of the registry. imports has the texts of its references by name.
func parseProtobuf(text string, imports map[string]string) (protobufCodec, error) {
	const root = "default" // as in Confluent's registry
	imports[root] = text
	return compile(root, func(name string) (protocompile.SearchResult, error) {
		if imports[name] == "" {
			return protocompile.SearchResult{}, fmt.Errorf("%s is not registered", name)
		}
		file, err := descriptorOf(name, imports[name])
		return protocompile.SearchResult{Proto: file}, err
	})
}

// descriptorOf reads either form that clients register: a descriptor in base64, or source text. The text is
// not validated, because a client may print a map as a message with the reserved option map_entry.
func descriptorOf(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	if data, err := base64.StdEncoding.DecodeString(text); err == nil {
		file := &descriptorpb.FileDescriptorProto{}
		err := proto.Unmarshal(data, file)
		file.Name = &name
		addJSONNames(file.MessageType)
		return file, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

var wordStart = regexp.MustCompile(`_+.?`)

// addJSONNames sets the default names, which generated code leaves out and the compiler requires.
func addJSONNames(messages []*descriptorpb.DescriptorProto) {
	capital := func(start string) string { return strings.ToUpper(strings.TrimLeft(start, "_")) }
	for _, m := range messages {
		for _, f := range m.Field {
			f.JsonName = new(cmp.Or(f.GetJsonName(), wordStart.ReplaceAllStringFunc(f.GetName(), capital)))
		}
		addJSONNames(m.NestedType)
	}
}

// serialized returns the descriptor in base64.
func (p protobufCodec) serialized() string {
	data, _ := proto.Marshal(protodesc.ToFileDescriptorProto(p.file)) // the compiler has checked it
	return base64.StdEncoding.EncodeToString(data)
}

func (c *Catalog) addProtobuf(subject, path, messageName string) (*Encoder, error) {
	if _, err := c.read(path); err != nil { // only imports may come from the folders above
		return nil, err
	}
	folder, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	parsed, err := compile(filepath.Base(path), func(name string) (protocompile.SearchResult, error) {
		text, err := c.readImport(folder, name)
		return protocompile.SearchResult{Source: bytes.NewReader(text)}, err
	})
	if err != nil {
		return nil, err
	}
	message, err := parsed.message(messageName)
	if err != nil {
		return nil, err
	}
	e, err := c.registerWithImports(subject, folder, parsed.file, map[string]entry{})
	encode := func(text []byte) ([]byte, error) { return parsed.encode(message, text) }
	return &Encoder{
		Format: "Protobuf", codec: parsed, id: e.ID, encode: encode,
		takesObjects: true, usualType: string(message.FullName()),
	}, err
}

// readImport looks in a folder and those above it, because imports are relative to the root of a tree.
func (c *Catalog) readImport(folder, name string) ([]byte, error) {
	for at := folder; ; at = filepath.Dir(at) {
		if text, err := c.read(filepath.Join(at, name)); !errors.Is(err, fs.ErrNotExist) {
			return text, err
		}
		if at == filepath.Dir(at) {
			return nil, fmt.Errorf("%s is neither in %s nor in a folder above it", name, folder)
		}
	}
}

// registerWithImports registers each import under its path, as serializers do, unless done has it.
func (c *Catalog) registerWithImports(subject, folder string, file linker.File, done map[string]entry) (entry, error) {
	if e, found := done[subject]; found {
		return e, nil
	}
	text, err := c.readImport(folder, file.Path())
	if err != nil {
		return entry{}, err
	}
	s := sr.Schema{Type: sr.TypeProtobuf, Schema: string(text)}
	for i := range file.Imports().Len() {
		name := file.Imports().Get(i).Path()
		if strings.HasPrefix(name, "google/protobuf/") {
			continue // each client has these
		}
		e, err := c.registerWithImports(name, folder, file.FindImportByPath(name), done)
		if err != nil {
			return entry{}, err
		}
		s.References = append(s.References, sr.SchemaReference{Name: name, Subject: name, Version: e.Version})
	}
	done[subject], err = c.register(subject, s, protobufCodec{file})
	return done[subject], err
}

// message finds a message by its name, with or without the package. The empty name means the first.
func (p protobufCodec) message(name string) (protoreflect.MessageDescriptor, error) {
	var names []string
	for _, m := range withNested(p.file.Messages()) {
		short := strings.TrimPrefix(string(m.FullName()), string(p.file.Package())+".")
		if name == "" || name == short || name == string(m.FullName()) {
			return m, nil
		}
		names = append(names, short)
	}
	return nil, fmt.Errorf("it has no message %.80q; its messages are %q", name, names)
}

func withNested(messages protoreflect.MessageDescriptors) (all []protoreflect.MessageDescriptor) {
	for i := range messages.Len() {
		if m := messages.Get(i); !m.IsMapEntry() {
			all = append(append(all, m), withNested(m.Messages())...)
		}
	}
	return all
}

func (p protobufCodec) layout() string {
	var lines []string
	for position, m := range withNested(p.file.Messages()) {
		lines = append(lines, fmt.Sprintln(position, m.FullName()))
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			lines = append(lines, fmt.Sprintln(f.FullName(), f.Number(), f.Cardinality(), f.Kind(), protodesc.ToFieldDescriptorProto(f).GetTypeName()))
		}
	}
	for i := range p.file.Enums().Len() {
		lines = append(lines, fmt.Sprintln(p.file.Enums().Get(i).FullName()))
	}
	for i := range p.file.Extensions().Len() {
		lines = append(lines, fmt.Sprintln(p.file.Extensions().Get(i).FullName()))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
