package rest

import (
	"net/http"

	"github.com/reprise-mq/reprise/broker/registry"
)

// Report describes a request that was denied, or that has tried to change the registry. A request that finds
// nothing to change has none, because serializers register their schema at every start.
type Report struct {
	// Denied: the client may not do Operation to Subject. No other field is set then.
	Denied    bool
	Operation Operation
	// Subject is "" for the whole registry.
	Subject string
	// Action names the change, such as "delete_subject".
	Action string
	// Err is nil if the change was made. Stored: a part of it was made, whatever Err says.
	Err    error
	Stored bool

	// The remaining fields are zero where they do not apply.
	ID        registry.ID
	Version   registry.Version
	Permanent bool
	// Setting is the compatibility level or the mode that was set.
	Setting string
}

// action returns the name of a route's change, or "" if the route changes nothing.
func (r route) action() string {
	switch {
	case r.needs == Read, r.needs == ReadConfig:
		return ""
	case r.needs == Write:
		return "register_schema"
	case r.needs == Delete && len(r.path) > 2:
		return "delete_schema"
	case r.needs == Delete:
		return "delete_subject"
	case r.method == http.MethodPut:
		return "set_registry_" + r.path[0]
	}
	return "delete_registry_" + r.path[0]
}

// report calls Options.Report if the request needs that. answer and err are the results of its route.
func (c *call) report(r route, answer any, err error) {
	switch {
	case c.options.Report == nil:
		return
	case c.denial != nil:
		c.options.Report(c.request, *c.denial)
		return
	case r.action() == "", err == nil && !c.stored:
		return
	}

	report := Report{Subject: c.subject, Action: r.action(), Err: err, Stored: c.stored}
	report.Version = c.version
	report.Permanent = r.needs == Delete && c.flag("permanent")
	if err == nil {
		report.addAnswer(answer)
	}
	c.options.Report(c.request, report)
}

func (r *Report) addAnswer(answer any) {
	switch answer := answer.(type) {
	case schemaBody:
		r.ID = answer.ID
		r.Version = answer.Version
	case registry.Version:
		r.Version = answer // the request may have said "latest"
	case configUpdate:
		if answer.Compatibility != nil {
			r.Setting = string(*answer.Compatibility)
		}
	case modeBody:
		if r.Action == "set_registry_mode" { // the answer to a deletion has the former mode
			r.Setting = string(answer.Mode)
		}
	}
}
