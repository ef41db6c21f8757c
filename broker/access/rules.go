package access

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// mask is a set of operations, with one bit for each.
type mask uint16

const (
	lastOperation = api.Acl_IDEMPOTENT_WRITE
	lastResource  = api.Acl_TRANSACTIONAL_ID
	everything    = ^mask(0)
)

func bits(list ...api.Acl_Operation) (m mask) {
	for _, o := range list {
		m |= 1 << o
	}
	return m
}

func (m mask) has(o api.Acl_Operation) bool { return o >= 0 && m&bits(o) != 0 }

// Index answers what a set of rules allows. It never changes, so any number of goroutines may use
// it.
type Index struct {
	of map[holder]*held
}

// holder is a principal on one host, or on every host if that is empty.
type holder struct{ principal, host string }

// held has the grants of one holder, by the kind of resource.
type held [lastResource + 1]patterns

// patterns has the grants on one kind of resource, by the name or the prefix in the ACL.
type patterns struct {
	literal, prefixed map[string]grant
	// lengths has the lengths of the prefixes, in ascending order.
	lengths []int
}

// grant holds the operations that ACLs allow and deny on one resource name or prefix.
type grant struct{ allow, deny mask }

func (g *grant) add(o grant) { g.allow, g.deny = g.allow|o.allow, g.deny|o.deny }

// NewIndex indexes rules that passed CheckForm.
func NewIndex(rules []Rule) *Index {
	x := &Index{of: make(map[holder]*held)}
	for _, r := range rules {
		who := holder{r.Principal, HostOf(r.Host)}
		h := x.of[who]
		if h == nil {
			h = &held{}
			x.of[who] = h
		}
		h[r.Resource].add(r)
	}
	return x
}

func (p *patterns) add(r Rule) {
	if p.literal == nil {
		p.literal, p.prefixed = make(map[string]grant), make(map[string]grant)
	}
	at := p.literal
	if r.Pattern == api.Acl_PREFIXED {
		at = p.prefixed
		if i, there := slices.BinarySearch(p.lengths, len(r.Name)); !there {
			p.lengths = slices.Insert(p.lengths, i, len(r.Name))
		}
	}
	g := at[r.Name]
	g.add(grantOf(r))
	at[r.Name] = g
}

// grantOf returns the grant of one rule. A permission to read, write, delete or alter includes the
// permission to describe, and one to alter configs the permission to describe them. A denial
// denies only its own operation.
func grantOf(r Rule) grant {
	m := bits(r.Operation)
	if r.Operation == api.Acl_ALL_OPERATIONS {
		m = everything
	}
	if r.Permission == api.Acl_DENY {
		return grant{deny: m}
	}
	if m&bits(api.Acl_READ, api.Acl_WRITE, api.Acl_DELETE, api.Acl_ALTER) != 0 {
		m |= bits(api.Acl_DESCRIBE)
	}
	if m.has(api.Acl_ALTER_CONFIGS) {
		m |= bits(api.Acl_DESCRIBE_CONFIGS)
	}
	return grant{allow: m}
}

// Allows reports whether the named principal has the permission n. For a certificate's owner, which
// may also have former names, use AllowsOwner.
func (x *Index) Allows(principal string, n Need) bool {
	return x.AllowsOwner(Principal{Name: principal}, n)
}

// AllowsOwner reports whether p has the permission n. A certificate's owner may also have former
// names from older releases, and a token's owner groups. A DENY rule for any of these denies access.
func (x *Index) AllowsOwner(p Principal, n Need) bool {
	if n.Resource < 0 || n.Resource > lastResource {
		return false
	}
	if n.Some {
		return x.allowsSome(p, n)
	}
	if n.Name == "" {
		return false
	}
	g := x.find(p.Name, p.Host, n)
	g.add(x.find(Everyone, p.Host, n))
	for _, name := range p.Former {
		g.add(x.find(name, p.Host, n))
	}
	for _, name := range p.Groups {
		g.add(x.find(name, p.Host, n))
	}
	for _, name := range p.Ambiguous {
		g.deny |= x.find(name, p.Host, n).deny
	}
	return g.permits(n.Operation)
}

// Narrow returns p without the groups that no rule names. The index gives both the same answers. But each group
// costs time in every question, a token may have thousands, and one list of topics asks about each topic.
func (x *Index) Narrow(p Principal) Principal {
	var named []string
	for _, group := range p.Groups {
		if x.of[holder{group, ""}] != nil || x.of[holder{group, p.Host}] != nil {
			named = append(named, group)
		}
	}
	p.Groups = named
	return p
}

func (g grant) permits(o api.Acl_Operation) bool { return (g.allow &^ g.deny).has(o) }

// find gathers the grants that a principal on a host has on the resource of n.
func (x *Index) find(principal, host string, n Need) grant {
	g := x.of[holder{principal, ""}].find(n.Resource, n.Name)
	if n.Resource == api.Acl_TOPIC && n.Name == api.GroupsTopic { // which has a second name
		g.add(x.find(principal, host, topic(n.Operation, api.OffsetsTopic)))
	}
	if host != "" {
		g.add(x.of[holder{principal, host}].find(n.Resource, n.Name))
	}
	return g
}

func (h *held) find(resource api.Acl_Resource, name string) grant {
	if h == nil {
		return grant{}
	}
	p := &h[resource]
	g := p.literal[name]
	g.add(p.literal[Any])
	for _, n := range p.lengths {
		if n > len(name) {
			break
		}
		g.add(p.prefixed[name[:n]])
	}
	return g
}

// allowsSome reports whether the principal may perform n's operation on at least one resource name.
// That is so if some ALLOW pattern is not completely covered by a DENY pattern.
func (x *Index) allowsSome(who Principal, n Need) bool {
	denying := who.holders(true)
	for _, holder := range who.holders(false) {
		h := x.of[holder]
		if h == nil {
			continue
		}
		p := &h[n.Resource]
		for _, name := range slices.Sorted(maps.Keys(p.literal)) {
			if p.literal[name].allow&bits(n.Operation) != 0 && !x.deniedAll(denying, n, name, api.Acl_LITERAL) {
				return true
			}
		}
		for _, name := range slices.Sorted(maps.Keys(p.prefixed)) {
			if p.prefixed[name].allow&bits(n.Operation) != 0 && !x.deniedAll(denying, n, name, api.Acl_PREFIXED) {
				return true
			}
		}
	}
	return false
}

// deniedAll reports whether a single DENY rule bars one of the holders from n.Operation on every
// resource that matches the given name, which is a literal name, a prefix, or the wildcard.
func (x *Index) deniedAll(holders []holder, n Need, name string, pattern api.Acl_Pattern) bool {
	literal := pattern == api.Acl_LITERAL
	denied := false
	for _, holder := range holders {
		h := x.of[holder]
		if h == nil {
			continue
		}
		p, m := &h[n.Resource], bits(n.Operation)
		denied = denied || p.literal[Any].deny&m != 0 || literal && p.literal[name].deny&m != 0
		for _, length := range p.lengths {
			if all := literal && name == Any; !all && length <= len(name) {
				denied = denied || p.prefixed[name[:length]].deny&m != 0
			}
		}
	}
	return denied
}

// holders returns the holders whose DENY ACLs (if denying is set) or ALLOW ACLs apply to p.
func (p Principal) holders(denying bool) (list []holder) {
	for _, name := range append(p.names(denying), Everyone) {
		list = append(list, holder{name, ""}, holder{name, p.Host})
	}
	return slices.Compact(list)
}
