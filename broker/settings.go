package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// describeSettings answers with every setting of the cluster, and the nodes' own values.
func (h *handlers) describeSettings(c caller) {
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		state, out := h.meta.state, &api.DescribeSettingsResponse{}
		set := state.Settings(0)
		for _, info := range meta.AllSettings(h.metadataNow(&api.MetadataRequest{OnlyNamed: true}).GetMetadata()) {
			out.Settings = append(out.Settings, describeSetting(info, set))
		}
		for _, n := range state.Nodes() {
			out.Settings = append(out.Settings, state.Settings(n.ID)...)
		}
		h.reply(c, api.NewResponse(out))
	})
}

func describeSetting(info meta.SettingInfo, set []*api.Setting) *api.Setting {
	switch i := slices.IndexFunc(set, func(s *api.Setting) bool { return s.Name == info.Name }); {
	case i >= 0:
		return set[i]
	case info.Replaced, info.Name == string(meta.AutoCreate):
		return &api.Setting{Name: info.Name, IsDefault: true}
	}
	return &api.Setting{Name: info.Name, Value: info.Default, IsDefault: true}
}

func (h *handlers) describeGroupConfigs(c caller, q *api.DescribeGroupConfigsRequest) {
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		h.reply(c, api.NewResponse(h.meta.state.DescribeGroupConfigs(q.GetGroup())))
	})
}
