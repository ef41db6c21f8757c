package consumergroup

import (
	"iter"
	"slices"
	"sort"
)

// pagePositions is the range of positions that share a page.
const pagePositions = 256

// timeline is a list of changes, ascending by position. It is cut into pages, so that a removal moves few
// others. The cuts depend on the positions alone, so equal lists have equal pages.
type timeline struct {
	pages [][]*Change // none is empty
	count int
}

func (t *timeline) first() *Change { return t.pages[0][0] }

// push adds a change whose position exceeds all others.
func (t *timeline) push(c *Change) {
	if t.count == 0 || lastOf(t.pages)[0].Position/pagePositions != c.Position/pagePositions {
		t.pages = append(t.pages, nil)
	}
	t.pages[len(t.pages)-1] = append(lastOf(t.pages), c)
	t.count++
}

// remove removes a change, if it is there.
func (t *timeline) remove(c *Change) {
	i, j := t.search(func(other *Change) bool { return other.Position >= c.Position })
	if i == len(t.pages) || t.pages[i][j] != c {
		return
	}
	t.count--
	switch page := slices.Delete(t.pages[i], j, j+1); {
	case len(page) == 0:
		t.pages = slices.Delete(t.pages, i, i+1)
	case len(page) < cap(page)/4:
		t.pages[i] = slices.Clone(page)
	default:
		t.pages[i] = page
	}
}

// from returns the changes from the one on that search finds.
func (t *timeline) from(reached func(*Change) bool) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for i, j := t.search(reached); i < len(t.pages); i, j = i+1, 0 {
			for _, c := range t.pages[i][j:] {
				if !yield(*c) {
					return
				}
			}
		}
	}
}

// search bisects for the first change that has reached a bound. Without one, page is len(t.pages).
func (t *timeline) search(reached func(*Change) bool) (page, index int) {
	page = sort.Search(len(t.pages), func(i int) bool { return reached(lastOf(t.pages[i])) })
	if page < len(t.pages) {
		index = sort.Search(len(t.pages[page]), func(j int) bool { return reached(t.pages[page][j]) })
	}
	return page, index
}

func lastOf[T any](list []T) T { return list[len(list)-1] }
