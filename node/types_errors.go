package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

func orNil(p *sup.Problem) error {
	if p == nil {
		return nil
	}
	return p
}

func hasCode(err error, codes ...sup.Code) bool {
	p, ok := errors.AsType[*sup.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

// unknownIfOver marks the error of a proposal that the next leader may still commit.
func unknownIfOver(err error) error {
	if errors.Is(err, leader.ErrOver) {
		return fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
	}
	return err
}

func errorText(err error) []string {
	if err == nil {
		return nil
	}
	return []string{err.Error()}
}

func joinNames(names []sup.NodeName) string { return textutil.Join(names, ",") }
