package conformance

import (
	"database/sql"
	"encoding/json"
	"math"
	"math/big"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// values holds types that applications commonly put in messages.
type values struct {
	Std struct {
		Time     time.Time
		Duration time.Duration
		URL      *url.URL
		Addr     netip.AddrPort
		Net      net.IPNet
		Int      *big.Int
		Rat      *big.Rat
		Pattern  *regexp.Regexp
		Null     sql.Null[int]
		Header   http.Header
		Raw      json.RawMessage
		Any      map[string]any
		Empty    []byte
	}
	Stamp *timestamppb.Timestamp // with an unknown field
	OneOf *structpb.Value
	Plain *timestamppb.Timestamp
}

func checkValues(t *testing.T, p *pair) {
	var v values
	s := &v.Std
	s.Time, s.Duration = time.Unix(1e9, 5).UTC(), time.Minute
	s.URL = must(url.Parse("https://user:secret@example.com/a?b=c"))(t)
	s.Addr, s.Net = netip.MustParseAddrPort("[::1]:80"), net.IPNet{IP: net.IPv4(10, 0, 0, 0), Mask: net.CIDRMask(8, 32)}
	s.Int, s.Rat, s.Pattern = new(big.Int).Lsh(big.NewInt(1), 100), big.NewRat(1, 3), regexp.MustCompile("a+")
	s.Null, s.Header, s.Raw = sql.Null[int]{Valid: true}, http.Header{"A": {"b"}}, json.RawMessage(`{ "a": 1 }`)
	s.Any, s.Empty = map[string]any{"max": uint64(math.MaxUint64), "inf": math.Inf(1), "bytes": "\xff"}, []byte{}
	v.Stamp, v.Plain, v.OneOf = timestamppb.Now(), timestamppb.Now(), must(structpb.NewValue([]any{1, "a"}))(t)
	v.Stamp.ProtoReflect().SetUnknown([]byte{15 << 3, 1})
	must(proto.Marshal(v.Plain))(t) // fills its caches

	got := must(echo.Call(p.ctx, p.target, v))(t)
	if !reflect.DeepEqual(got.Std, v.Std) || !proto.Equal(got.Stamp, v.Stamp) || !proto.Equal(got.OneOf, v.OneOf) || !proto.Equal(got.Plain, v.Plain) {
		t.Errorf("got %+v, want %+v", got, v)
	}
}
