package httpapi_test

import (
	"log/slog"
	"testing"

	"holt/httpapi/apitest"
	"holt/raftfsm/znode"
	"holt/sessions/service"
)

// Write, Sequence and Pipeline reject oversized data and a missing required login without a proposal, so these rules do
// not depend on checks in a protocol's handler.
func TestEveryWriteMethodValidatesBeforeProposing(t *testing.T) {
	writers := map[string]func(*service.Service, znode.Op) error{
		"Write": func(s *service.Service, op znode.Op) error {
			_, err := s.Write(t.Context(), &service.Caller{}, "", op)
			return err
		},
		"Sequence": func(s *service.Service, op znode.Op) error {
			var q service.Sequence[int]
			q.Add(s, &service.Caller{}, 0, 0, []znode.Op{op})
			return q.Apply(nil).Err()
		},
		"Pipeline": func(s *service.Service, op znode.Op) error {
			p := service.NewPipeline[int](s, &service.Caller{}, func() {})
			p.Add(0, 0, "", []znode.Op{op})
			p.Close(nil)
			p.Run()
			return p.Err()
		},
	}
	rules := map[service.Code]func(*service.Config){
		service.TooLarge:   func(c *service.Config) { c.MaxDataBytes = 3 },
		service.AuthFailed: func(c *service.Config) { c.Login.RequireLogin = true },
	}
	for name, write := range writers {
		for want, configure := range rules {
			node := apitest.NewNode()
			cfg := node.Config().ServiceConfig
			cfg.Logger = slog.New(slog.DiscardHandler)
			configure(&cfg)
			s, err := service.New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			err = write(s, znode.PutOp(znode.MustPath("/a"), "four"))
			if err == nil || service.ErrorOf(err).Code != want || node.Asked() != 0 {
				t.Errorf("%s() = %v after %d proposals, want %s and none", name, err, node.Asked(), want)
			}
			node.Close()
		}
	}
}
