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
