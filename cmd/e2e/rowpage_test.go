package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// The page of a lost row opens on the commit that lost it, and finds the rows that were saved.
func TestPageOfALostRow(t *testing.T) {
	b := newBrowser(t)
	t.Setenv("SIMTEST_OUT", t.TempDir())
	f := simtest.Find(t, simtest.Config{
		Nodes: 1, Seeds: 1, NoShrink: true, Topics: []simtest.Topic{{Name: "orders"}}, Expect: []string{"orders -> saved: once"},
		Schedule: []simtest.Fault{{Kind: simtest.KillAfterCommit, FromWork: true, At: time.Second, For: time.Second}},
	}, commitThenSave)
	if f == nil {
		t.Fatal("no row is lost")
	}
	name := filepath.Join(filepath.Dir(f.Page), "report.html")
	if err := os.Rename(f.Page, name); err != nil {
		t.Fatal(err)
	}
	b.load(chromedp.Navigate("file://" + name))
	has := func(id, want string) {
		t.Helper()
		if got := b.text(id); !strings.Contains(got, want) {
			t.Errorf("#%s lacks %q: %q", id, want, got)
		}
	}
	has("headline", "has no result in saved")
	has("steps .now.wrong", `marks "order-`)
	has("steps", "saved has ")
	has("next", "Cause: commit before the work: sink")
	b.do(chromedp.SendKeys(chromedp.CSS("#record-search"), "order-19"+kb.Enter))
	has("records", " of saved")
	b.checkSilent()
}

func commitThenSave(c *simtest.Cluster) {
	var mu sync.Mutex
	var rows []string
	c.Results("saved", func() ([]string, error) {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(rows), nil
	})
	c.Go("sink", func(ctx context.Context, k *client.Client) error {
		s, err := k.Subscribe(ctx, client.SubscribeOptions{Group: "billing", Topics: []string{"orders"}})
		if err != nil {
			return err
		}
		defer s.Close(context.WithoutCancel(ctx))
		for {
			orders, err := s.Poll(ctx)
			if s.Done(); err == nil {
				err = s.Commit(ctx)
			}
			if err != nil {
				return err
			}
			mu.Lock()
			for _, order := range orders {
				rows = append(rows, string(order.Key))
			}
			mu.Unlock()
		}
	})
	orders := make([]simtest.FeedRecord, 20)
	for i := range orders {
		orders[i].Key = fmt.Append(nil, "order-", i)
	}
	c.Feed("orders", orders)
	c.Settle()
}
