package recordtext

import (
	"bufio"
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
)

func TestFormat(t *testing.T) {
	r := client.GroupRecord{Topic: "t", Partition: 3, Record: client.Message{Offset: 7, Record: client.Record{
		Key: []byte("k"), Value: []byte("%v"), Timestamp: 9, Headers: []client.Header{{Key: "a", Value: []byte("1")}, {Key: "b"}},
	}}}
	for format, want := range map[string]string{
		`%v\n`:               "%v\n",
		`%t/%p@%o %T %k=%v;`: "t/3@7 9 k=%v;",
		`%h`:                 "a=1,b=",
		`100%% %x\t\q%`:      "100% %x\t\\q%",
		``:                   "",
	} {
		var out bytes.Buffer
		w := bufio.NewWriter(&out)
		ParseFormat(format).Print(w, r)
		w.Flush()
		if out.String() != want {
			t.Errorf("%q prints %q, want %q", format, out.String(), want)
		}
	}
}

func TestFormatOfInput(t *testing.T) {
	full := client.Record{Key: []byte("k"), Value: []byte("a=b"), Timestamp: 5, Headers: []client.Header{{Key: "x", Value: []byte("1")}, {Key: "y", Value: []byte{}}}}
	for _, c := range []struct {
		format, line string
		want         client.Record
		says         string
	}{
		{`%v`, "a\r", client.Record{Value: []byte("a\r")}, ""},
		{`%k=%v\n`, "k=a=b", client.Record{Key: []byte("k"), Value: []byte("a=b")}, ""},
		{`%k\t%v`, "\tv", client.Record{Value: []byte("v")}, ""},
		{`[%T] %h|%k|%v.`, "[5] x=1,y=|k|a=b.", full, ""},
		{`%k\t%v`, "no tab", client.Record{}, `"\t" is missing after %k`},
		{`%T %v`, "soon v", client.Record{}, "milliseconds"},
		{`%h %v`, "x v", client.Record{}, "NAME=VALUE"},
		{`<%v>`, "v>", client.Record{}, `does not begin with "<"`},
		{`<%v>`, "<v>x", client.Record{}, "after the record's end"},
	} {
		f, err := ParseFormat(c.format).forInput()
		if err != nil {
			t.Fatal(err)
		}
		got, err := f.scan([]byte(c.line))
		if c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) || c.says == "" && (err != nil || !reflect.DeepEqual(got, c.want)) {
			t.Errorf("%q of %q: %+v, %v", c.format, c.line, got, err)
		}
	}
	for _, format := range []string{``, `%k`, `%k%v`, `%o %v`, `%k\n%v`} {
		if _, err := ParseFormat(format).forInput(); err == nil {
			t.Errorf("%q is taken", format)
		}
	}
}
