package rest

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/registry"
)

// configUpdate is the body of a PUT and of its answer, where the level has another name than elsewhere.
type configUpdate struct {
	Compatibility *registry.Level `json:"compatibility,omitempty"`
	registry.Config
}

type modeBody struct {
	Mode registry.Mode `json:"mode"`
}

func (c *call) getConfig() (any, error) {
	return read(c, func(s *registry.State) (registry.Config, error) {
		return s.Config(c.subject, c.flag("defaultToGlobal"))
	})
}

func (c *call) setConfig() (any, error) {
	var update configUpdate
	if err := c.decode(&update); err != nil {
		return nil, err
	}
	config := update.Config
	if update.Compatibility != nil {
		*update.Compatibility = registry.Level(strings.ToUpper(string(*update.Compatibility)))
		config.Level = *update.Compatibility
	}
	return change(c, func(s *registry.State) (configUpdate, []registry.Record, error) {
		records, err := s.SetConfig(c.subject, config)
		return update, records, err
	})
}

func (c *call) deleteConfig() (any, error) {
	return change(c, func(s *registry.State) (registry.Config, []registry.Record, error) {
		return s.DeleteConfig(c.subject)
	})
}

func (c *call) getMode() (any, error) {
	return read(c, func(s *registry.State) (modeBody, error) {
		mode, err := s.Mode(c.subject, c.flag("defaultToGlobal"))
		return modeBody{mode}, err
	})
}

func (c *call) setMode() (any, error) {
	var body modeBody
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	body.Mode = registry.Mode(strings.ToUpper(string(body.Mode)))
	return change(c, func(s *registry.State) (modeBody, []registry.Record, error) {
		records, err := s.SetMode(c.subject, body.Mode, c.flag("force"))
		return body, records, err
	})
}

func (c *call) deleteMode() (any, error) {
	return change(c, func(s *registry.State) (modeBody, []registry.Record, error) {
		mode, records, err := s.DeleteMode(c.subject)
		return modeBody{mode}, records, err
	})
}
