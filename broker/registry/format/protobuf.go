package format

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protobufName is the file name that Confluent's registry gives to every schema.
const protobufName = "default"

// Protobuf returns a Protobuf schema, linked with its imports, or nil for a schema of another type.
// Each call builds it anew, so that schemas do not each keep a copy of the files that they share.
func (s *Schema) Protobuf() protoreflect.FileDescriptor {
	if s.kind != Protobuf {
		return nil
	}
	file, err := newImporter(s).link(s.protobuf)
	if err != nil {
		panic(fmt.Sprintf("a schema that Parse has linked does not link again: %v", err))
	}
	return file
}

// Serialized returns a Protobuf schema as a FileDescriptorProto in base64, and any other as its text.
func (s *Schema) Serialized() string {
	if s.kind != Protobuf {
		return s.text
	}
	data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(s.protobuf) // Parse has marshaled it before
	return base64.StdEncoding.EncodeToString(data)
}

func (s *Schema) parseProtobuf() (err error) {
	// The libraries trust descriptors to come from a compiler, and panic on some that do not.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the schema is malformed: %v", cause)
		}
	}()
	text := s.text
	data, isDescriptor := decodeDescriptor(text)
	if isDescriptor {
		// A descriptor takes the way through its text. So both forms get one identity, and the text
		// that clients get is known to be valid.
		text, err = s.descriptorText(data)
		if err == nil {
			s.parts = 0 // the descriptor gave only an estimate
			err = s.admit(text)
		}
		if err != nil {
			return err
		}
	}
	imports := newImporter(s)
	s.protobuf, err = imports.compile(protobufName, text)
	if err != nil {
		return err
	}
	if _, err := imports.link(s.protobuf); err != nil {
		return err
	}
	s.canonical, err = imports.print(s.protobuf, false)
	if err != nil {
		return err
	}
	s.normalized, err = imports.print(s.protobuf, true)
	if isDescriptor {
		s.text = s.canonical
	}
	return err
}

func (s *Schema) descriptorText(data []byte) (string, error) {
	file := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{RecursionLimit: MaxDepth}).Unmarshal(data, file); err != nil {
		return "", errors.New("the schema is neither a .proto file nor a FileDescriptorProto in base64")
	}
	if err := checkFullNames(file); err != nil {
		return "", err
	}
	file.Name = proto.String(protobufName)
	return newImporter(s).print(file, false)
}

var confluentOption = regexp.MustCompile(`\(\s*\.?confluent\.\w+_meta\s*\)`)

// importer finds the imports of one schema, among its references and the built-in files.
type importer struct {
	references map[string]*Schema
	loading    map[string]bool
	files      protoregistry.Files
}

func newImporter(s *Schema) *importer {
	im := &importer{references: map[string]*Schema{}, loading: map[string]bool{}}
	for _, r := range s.allReferences() {
		im.references[r.Name] = r.Schema
	}
	return im
}

// compile turns the text of a file into its descriptor.
func (im *importer) compile(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	bare, _, err := scan(text)
	if err != nil {
		return nil, err
	}
	// Confluent's registry knows its own options without an import.
	if confluentOption.MatchString(bare) && !strings.Contains(bare, "confluent/meta.proto") {
		text += "\nimport \"confluent/meta.proto\";"
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, false, handler)
	if err == nil {
		err = checkFullNames(parsed.FileDescriptorProto())
	}
	// Confluent's Java serializer spells a map as a message with the option map_entry, which the
	// parser's validation forbids. The validation in link covers such files.
	if err == nil && !strings.Contains(bare, "map_entry") {
		parsed, err = parser.ResultFromAST(tree, true, handler)
	}
	if err != nil {
		return nil, err
	}
	var imports linker.Files
	for _, path := range parsed.FileDescriptorProto().Dependency {
		file, err := im.load(path)
		if err != nil {
			return nil, err
		}
		imports = append(imports, file)
	}
	linked, err := linker.Link(parsed, imports, nil, handler)
	if err != nil {
		return nil, err
	}
	// Confluent's registry accepts options that it does not know.
	if _, err := options.InterpretOptionsLenient(linked); err != nil {
		return nil, err
	}
	if proto.Size(linked.FileDescriptorProto()) > 2*MaxBytes {
		return nil, fmt.Errorf("%w: with its types' full names it has more than %d bytes", ErrLimit, MaxBytes)
	}
	// The copy holds custom options as bytes, and so does not keep the imports and the syntax tree alive.
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(linked.FileDescriptorProto())
	if err != nil {
		return nil, err
	}
	file := &descriptorpb.FileDescriptorProto{}
	return file, proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}.Unmarshal(data, file)
}

// checkFullNames bounds the full names of types, which the libraries repeat for each of their parts.
func checkFullNames(file *descriptorpb.FileDescriptorProto) error {
	for _, service := range file.Service {
		if err := checkNameLength(service.GetName()); err != nil {
			return err
		}
	}
	var check func(name string, m *descriptorpb.DescriptorProto) error
	check = func(name string, m *descriptorpb.DescriptorProto) error {
		err := checkNameLength(name)
		for i := 0; err == nil && i < len(m.EnumType); i++ {
			err = checkNameLength(name + "." + m.EnumType[i].GetName())
		}
		for i := 0; err == nil && i < len(m.NestedType); i++ {
			err = check(name+"."+m.NestedType[i].GetName(), m.NestedType[i])
		}
		return err
	}
	return check(file.GetPackage(), &descriptorpb.DescriptorProto{NestedType: file.MessageType, EnumType: file.EnumType})
}

// link validates a descriptor, and connects it with its imports.
func (im *importer) link(file *descriptorpb.FileDescriptorProto) (protoreflect.FileDescriptor, error) {
	for _, path := range file.Dependency {
		if _, err := im.load(path); err != nil {
			return nil, err
		}
	}
	return protodesc.NewFile(file, &im.files)
}

// load returns the file that an import names.
func (im *importer) load(path string) (linker.File, error) {
	if file, err := im.files.FindFileByPath(path); err == nil {
		return file.(linker.File), nil
	}
	if im.loading[path] {
		return nil, fmt.Errorf("the import %q imports itself", path)
	}
	im.loading[path] = true
	source, err := im.find(path)
	if err != nil {
		return nil, err
	}
	source.Name = proto.String(path)
	linked, err := im.link(source)
	if err != nil {
		return nil, err
	}
	var imports linker.Files
	for _, path := range source.Dependency {
		file, _ := im.load(path) // link has loaded it
		imports = append(imports, file)
	}
	file, err := linker.NewFile(linked, imports)
	if err != nil {
		return nil, err
	}
	return file, im.files.RegisterFile(file)
}

// find returns a copy of the descriptor that an import names.
func (im *importer) find(path string) (*descriptorpb.FileDescriptorProto, error) {
	if s := im.references[path]; s != nil {
		return proto.CloneOf(s.protobuf), nil
	}
	if text, ok := builtInFile(path); ok {
		return im.compile(path, text)
	}
	standard, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(path)
	if err != nil {
		return nil, fmt.Errorf("the import %q is not built in, and the schema has no reference with that name", path)
	}
	return protodesc.ToFileDescriptorProto(standard.Desc), nil
}
