package rest

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

type route struct {
	method string
	path   []string // a segment in braces matches anything
	// needs is checked on the path's subject. A route without a subject filters its answer instead,
	// unless it concerns the global config or mode.
	needs Operation
	serve func(*call) (any, error)
}

var routes = []route{
	on("GET /", Read, constant(struct{}{})),
	on("POST /", Read, constant(struct{}{})),
	on("GET /v1/metadata/id", Read, (*call).clusterID),
	on("GET /contexts", Read, constant([]string{"."})),

	on("GET /schemas", Read, (*call).listSchemas),
	on("GET /schemas/types", Read, constant([]format.Type{format.Avro, format.JSON, format.Protobuf})),
	on("GET /schemas/ids/{id}", Read, (*call).getSchema),
	on("GET /schemas/ids/{id}/schema", Read, textOf((*call).getSchema)),
	on("GET /schemas/ids/{id}/subjects", Read, (*call).listSubjectsOfSchema),
	on("GET /schemas/ids/{id}/versions", Read, (*call).listVersionsOfSchema),
	on("GET /schemas/guids/{guid}", Read, (*call).getSchema),
	on("GET /schemas/guids/{guid}/ids", Read, (*call).listIDsOfSchema),

	on("GET /subjects", Read, (*call).listSubjects),
	on("POST /subjects/{subject}", Read, (*call).lookUp),
	on("DELETE /subjects/{subject}", Delete, (*call).deleteSubject),
	on("GET /subjects/{subject}/metadata", Read, (*call).getLatestWithMetadata),
	on("GET /subjects/{subject}/versions", Read, (*call).listVersions),
	on("POST /subjects/{subject}/versions", Write, (*call).register),
	on("GET /subjects/{subject}/versions/{version}", Read, (*call).getVersion),
	on("DELETE /subjects/{subject}/versions/{version}", Delete, (*call).deleteVersion),
	on("GET /subjects/{subject}/versions/{version}/schema", Read, textOf((*call).getVersion)),
	on("GET /subjects/{subject}/versions/{version}/referencedby", Read, (*call).listReferrers),

	on("POST /compatibility/subjects/{subject}/versions", Read, (*call).checkCompatibility),
	on("POST /compatibility/subjects/{subject}/versions/{version}", Read, (*call).checkCompatibility),

	on("GET /config", ReadConfig, (*call).getConfig),
	on("PUT /config", WriteConfig, (*call).setConfig),
	on("DELETE /config", WriteConfig, (*call).deleteConfig),
	on("GET /config/{subject}", ReadConfig, (*call).getConfig),
	on("PUT /config/{subject}", WriteConfig, (*call).setConfig),
	on("DELETE /config/{subject}", WriteConfig, (*call).deleteConfig),

	on("GET /mode", ReadConfig, (*call).getMode),
	on("PUT /mode", Import, (*call).setMode),
	on("DELETE /mode", Import, (*call).deleteMode),
	on("GET /mode/{subject}", ReadConfig, (*call).getMode),
	on("PUT /mode/{subject}", Import, (*call).setMode),
	on("DELETE /mode/{subject}", Import, (*call).deleteMode),
}

// unsupported has the parts of Confluent's API that are refused by name. The status must be 404, which
// tells a serializer that asks for a topic's associations to use the usual subject.
var unsupported = []string{"associations", "catalog", "contexts", "dek-registry", "exporters"}

func on(pattern string, needs Operation, serve func(*call) (any, error)) route {
	method, path, _ := strings.Cut(pattern, " /")
	return route{method: method, path: strings.Split(path, "/"), needs: needs, serve: serve}
}

func (r route) matches(path []string) bool {
	return slices.EqualFunc(r.path, path, func(want, got string) bool {
		return want == got || strings.HasPrefix(want, "{")
	})
}

func constant(answer any) func(*call) (any, error) {
	return func(*call) (any, error) { return answer, nil }
}

// textOf reduces an answer of the type schemaBody to the schema's text.
func textOf(serve func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		answer, err := serve(c)
		if err != nil {
			return nil, err
		}
		return schemaText(answer.(schemaBody).Text), nil
	}
}

func (c *call) clusterID() (any, error) {
	id := ""
	if c.options.ClusterID != nil {
		id = c.options.ClusterID()
	}
	clusters := map[string]string{"kafka-cluster": id, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}
