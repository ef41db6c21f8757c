package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// alterConfigs replaces all configs of each resource. That is an incremental change which deletes
// those that the request does not name.
func alterConfigs(x *exchange, q *kmsg.AlterConfigsRequest, out *kmsg.AlterConfigsResponse) {
	changes := mapped(q.Resources, func(r kmsg.AlterConfigsRequestResource) configChange {
		edits := mapped(r.Configs, func(c kmsg.AlterConfigsRequestResourceConfig) configEdit {
			return configEdit{Name: c.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: c.Value}
		})
		return configChange{configResource: configResource{r.ResourceType, r.ResourceName}, edits: edits, replaces: true}
	})
	answers := x.changeConfigs(changes, q.ValidateOnly)
	x.then(func() {
		for _, answer := range answers {
			out.Resources = append(out.Resources, kmsg.AlterConfigsResponseResource(answer))
		}
	})
}
