package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
	"github.com/reprise-mq/reprise/cmd/internal/yamlfile"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/catalog"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// A subject is a topic's name with one of these endings.
const keySubject, valueSubject = "-key", "-value"

const registryVariable = "SCHEMA_REGISTRY_URL"

// schemas are the schema files of a trial.
type schemas struct {
	keyFlags, valueFlags []string
	// files has the file of each subject, or "".
	files   map[string]string
	catalog *catalog.Catalog
}

func (s *schemas) addFlags(flags *pflag.FlagSet) {
	s.files = map[string]string{}
	flags.StringArrayVar(&s.valueFlags, "schema", nil, "register an .avsc, .proto or .json file as the schema of a topic's values, and encode its feed with it: `TOPIC=FILE`")
	flags.StringArrayVar(&s.keyFlags, "key-schema", nil, "like --schema, but for the keys: `TOPIC=FILE`")
}

func (s *Settings) readSchemas(n *yaml.Node) error {
	var topic, key, value string
	err := yamlfile.Fields{"topic": yamlfile.Word(&topic), "key": s.path(&key), "value": s.path(&value)}.Read(n)
	if err == nil && (topic == "" || key+value == "") {
		return yamlfile.ErrorAt(n, errors.New("a schema needs a topic, and a file for its value or key"))
	}
	files := s.schemas.files
	files[topic+keySubject], files[topic+valueSubject] = cmp.Or(key, files[topic+keySubject]), cmp.Or(value, files[topic+valueSubject])
	return err
}

// load reads the files, and gives the feeds their encoders.
func (s *schemas) load(feeds []*feed) (err error) {
	if err := cmp.Or(s.merge("--schema", s.valueFlags, valueSubject), s.merge("--key-schema", s.keyFlags, keySubject)); err != nil {
		return err
	}
	s.catalog = catalog.New()
	encoders := map[string]*schema.Encoder{}
	for _, subject := range slices.Sorted(maps.Keys(s.files)) {
		if file := s.files[subject]; file == "" {
			continue
		} else if encoders[subject], err = s.catalog.Add(subject, file); err != nil {
			return fmt.Errorf("the schema %s: %w", file, err)
		}
	}
	for _, f := range feeds {
		f.keySchema, f.valueSchema = encoders[f.topic+keySubject], encoders[f.topic+valueSubject]
	}
	return nil
}

// merge adds the values of a flag. They replace those that the YAML file has for their subjects.
func (s *schemas) merge(flag string, texts []string, ending string) (err error) {
	for _, text := range texts {
		topic, file, _ := strings.Cut(text, "=")
		if topic == "" || file == "" {
			return fmt.Errorf("%s %q: it has the form TOPIC=FILE, such as orders=order.avsc or orders=shop.proto#Order", flag, text)
		}
		if s.files[topic+ending], err = cli.Path(file); err != nil {
			return fmt.Errorf("%s %q: %w", flag, text, err)
		}
	}
	return nil
}

// serve starts a run's registry, and returns its URL. The registry outlives the body, as the processes do.
// A user who has set the variable and gives no schema keeps their own registry.
func (s *schemas) serve(c *simtest.Cluster) (url string, _ error) {
	if own := os.Getenv(registryVariable); own != "" && len(s.files) == 0 {
		return own, nil
	}
	registry, err := s.catalog.Serve()
	if err != nil {
		return "", err
	}
	context.AfterFunc(c.Context(), registry.Close)
	c.Decode(registry.Decode)
	return registry.URL, nil
}

// withRegistry tells a command where the registry is.
func withRegistry(command simtest.Command, url string) simtest.Command {
	command.Args, command.Env = slices.Clone(command.Args), slices.Concat([]string{registryVariable + "=" + url}, command.Env)
	for _, texts := range [][]string{command.Args, command.Env} {
		for i := range texts {
			texts[i] = strings.ReplaceAll(texts[i], "{schema-registry}", url)
		}
	}
	return command
}
