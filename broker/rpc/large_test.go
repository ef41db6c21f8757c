package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAllowance(10)
		await := func(ctx context.Context, want time.Duration) func() {
			t.Helper()
			began := time.Now()
			release := a.await(ctx, 50)
			if got := time.Since(began); got != want {
				t.Errorf("waited %v, want %v", got, want)
			}
			return release
		}
		time.AfterFunc(time.Second, await(t.Context(), 0))
		stalled := await(t.Context(), time.Second)
		last := await(t.Context(), leaseTime)
		stalled()
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		await(impatient, time.Second)()
		if last(); a.add(0) != 10 {
			t.Errorf("%d bytes are left", a.add(0))
		}
	})
}

func TestUnsentAnswersReturnTheirMemory(t *testing.T) {
	c := &clientLink{network: &Network{largeAnswers: newAllowance(1)}, out: newOutbox()}
	large := api.NewResponse(&api.FetchResponse{Batches: make([]byte, largeAnswerBytes+1)})
	c.answer(large)
	c.out.abort()
	c.answer(large)
	if left := c.network.largeAnswers.add(0); left != 1 {
		t.Errorf("a client that is gone holds %d bytes", 1-left)
	}
}
