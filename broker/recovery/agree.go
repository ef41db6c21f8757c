package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/meta"
)

// ErrStale: a node has run since its survey was written. Write the survey again.
var ErrStale = errors.New("the data folder has changed since its survey was written; keep the node stopped, write the survey again, and give it to all survivors; a folder that is already recovered must first be replaced by its copy")

// agree returns the surveys of all survivors, by node. Once a recovery has begun in a folder, they are
// those with which it began.
func agree(folders []*Folder, exchanged []*Survey) ([]*Survey, error) {
	var local []*Survey
	for _, f := range folders {
		local = append(local, f.Survey)
	}
	surveys, err := sorted(local)
	if err == nil && len(exchanged) > 0 {
		surveys, err = sorted(exchanged)
	}
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(folders, func(f *Folder) bool { return f.Stage != Untouched }); i >= 0 && len(exchanged) == 0 {
		surveys = folders[i].agreed
	}
	for _, f := range folders {
		if err := f.checkAmong(surveys); err != nil {
			return nil, fmt.Errorf("node %d: %w", f.Survey.Node.ID, err)
		}
	}
	return surveys, nil
}

// sorted sorts surveys by node. It refuses those of two clusters, and two of one node.
func sorted(surveys []*Survey) ([]*Survey, error) {
	surveys = slices.SortedStableFunc(slices.Values(surveys), func(a, b *Survey) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	for i := 1; i < len(surveys); i++ {
		switch a, b := surveys[i-1], surveys[i]; {
		case a.Cluster != b.Cluster:
			return nil, fmt.Errorf("node %d is of cluster %q, and node %d of cluster %q; name the survivors of one cluster", a.Node.ID, a.Cluster, b.Node.ID, b.Cluster)
		case a.Node.ID == b.Node.ID:
			return nil, fmt.Errorf("node %d is given twice; of two copies, name only the newer one", a.Node.ID)
		}
	}
	return surveys, nil
}

// checkAmong returns an error unless the folder can take part in the recovery with these surveys.
func (f *Folder) checkAmong(surveys []*Survey) error {
	switch own := surveyOf(surveys, f.Survey.Node.ID); {
	case f.Stage != Untouched && clusterOf(f.agreed) != clusterOf(surveys):
		return fmt.Errorf("it has begun another recovery, to the cluster whose id begins with %s; to finish that one, name only its folder", clusterOf(f.agreed))
	case f.Survey.Cluster != surveys[0].Cluster:
		return fmt.Errorf("it is of cluster %q, and the surveys are of cluster %q", f.Survey.Cluster, surveys[0].Cluster)
	case own == nil:
		return errors.New("its own survey is not among those of this recovery; each survivor needs the surveys of all, and none can be added once a folder has changed")
	case own.Journal != f.Survey.Journal:
		return ErrStale
	}
	return nil
}

// clusterOf returns how the recovered cluster's id begins. Survivors with different surveys get different
// ids, so they can never mix two plans in one cluster.
func clusterOf(surveys []*Survey) string {
	return seal(0, surveys).SHA256[:meta.ClusterDigits]
}
