package quota

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Quota has an entity's rates in bytes a second, by Direction. A rate of 0 means no limit. At least one
// rate is set.
type Quota struct {
	Entity
	Rates [len(Directions)]int64
}

// Table has the quotas of a cluster, ascending by user and client id. A table never changes.
type Table []Quota

// With returns the table after changes that have passed Check.
func (t Table) With(changes []*api.Quota) Table {
	t = slices.Clone(t)
	for _, change := range changes {
		unlimited := Quota{Entity: EntityOf(change)}
		i, there := t.search(unlimited.Entity)
		if !there {
			t = slices.Insert(t, i, unlimited)
		}
		for _, d := range Directions {
			if rate := *d.Field(change); rate != nil {
				t[i].Rates[d] = *rate
			}
		}
		if t[i] == unlimited {
			t = slices.Delete(t, i, i+1)
		}
	}
	if len(t) == 0 {
		return nil
	}
	return t
}

// Messages returns the changes that make the table out of an empty one.
func (t Table) Messages() []*api.Quota {
	list := make([]*api.Quota, len(t))
	for i, q := range t {
		list[i] = q.Message()
		for _, d := range Directions {
			if q.Rates[d] > 0 {
				*d.Field(list[i]) = new(q.Rates[d])
			}
		}
	}
	return list
}

// Limit is the quota that applies to a client in one direction. Its Rate is 0 if none does.
type Limit struct {
	Rule
	Rate int64
	// holder has those names of the client by which the quota goes. Clients with equal ones share an account.
	holder Client
}

// Rule names one rate of a table.
type Rule struct {
	Entity    Entity
	Direction Direction
}

// Find returns the most specific quota of a client. As in Kafka, the user decides before the client id, a
// name comes before the default, and the default before a quota that does not go by that name.
func (t Table) Find(c Client, d Direction) Limit {
	for _, user := range [...]Name{{Text: c.User}, {Default: true}, {}} {
		for _, id := range [...]Name{{Text: c.ID, Default: c.ID == ""}, {Default: true}, {}} {
			l := Limit{Rule: Rule{Entity{user, id}, d}}
			if l.Rate = t.rate(l.Rule); l.Rate == 0 {
				continue
			}
			if user.IsSet() {
				l.holder.User = c.User
			}
			if id.IsSet() {
				l.holder.ID = c.ID
			}
			return l
		}
	}
	return Limit{}
}

func (t Table) rate(r Rule) int64 {
	if i, there := t.search(r.Entity); there {
		return t[i].Rates[r.Direction]
	}
	return 0
}

func (t Table) search(e Entity) (int, bool) {
	return slices.BinarySearchFunc(t, e, func(q Quota, e Entity) int {
		return cmp.Or(q.User.compare(e.User), q.ClientID.compare(e.ClientID))
	})
}
