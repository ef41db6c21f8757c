package session

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

func TestOnlyTheGatewayAsksForAdmission(t *testing.T) {
	s := open(&access.View{}, Client{Answer: func(*api.Response) {}})
	if rejected, _ := s.Submit(api.NewRequest(&api.AdmitRequest{})); rejected.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a gRPC client gets %v", rejected)
	}
}

func TestOnlyTheGatewayHasFetchSessions(t *testing.T) {
	s, _ := NewGate(nil).Open(Client{Answer: func(*api.Response) {}})
	q := api.NewRequest(&api.AwaitRecordsRequest{Session: api.AwaitRecordsRequest_REPLACE})
	if rejected, _ := s.Submit(q); rejected.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a gRPC client gets %v", rejected)
	}
}
