package meta

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
)

// OnlyValidates reports whether a request asks if a change could be made, and must not make it.
func OnlyValidates(q *api.Request) bool {
	return q.GetCreateTopic().GetValidateOnly() || q.GetAlterTopic().GetValidateOnly() || q.GetAddPartitions().GetValidateOnly() ||
		q.GetAlterSettings().GetValidateOnly() || q.GetAlterGroupConfigs().GetValidateOnly()
}

// Validate answers a request for which OnlyValidates is true. It changes nothing.
func (s *State) Validate(q *api.Request) *api.Response {
	err := cmp.Or(check(q), checkLevel(s.level, q))
	var body api.ResponseBody
	switch {
	case err != nil:
	case q.GetCreateTopic() != nil:
		var replicas int
		replicas, err = s.replicasToCreate(q.GetCreateTopic())
		body = &api.CreateTopicResponse{ReplicationFactor: int32(replicas), Configs: s.Configs(s.newTopic(q.GetCreateTopic()))}
	case q.GetAlterTopic() != nil:
		_, err = s.topicToAlter(q.GetAlterTopic())
		body = &api.AlterTopicResponse{}
	case q.GetAlterSettings() != nil:
		_, err = s.settingsAfter(q.GetAlterSettings())
		body = &api.AlterSettingsResponse{}
	case q.GetAlterGroupConfigs() != nil:
		err = s.groupConfigs.refusal(q.GetAlterGroupConfigs(), s.settings)
		body = &api.AlterGroupConfigsResponse{}
	default:
		_, err = s.topicToExtend(q.GetAddPartitions())
		body = &api.AddPartitionsResponse{}
	}
	if err != nil {
		return &api.Response{Error: err}
	}
	return api.NewResponse(body)
}

// ValidateAlter returns the error that this request would get, or nil if it would succeed.
func (s *State) ValidateAlter(r *api.AlterTopicRequest) *api.Error {
	return s.Validate(api.NewRequest(r)).GetError()
}
