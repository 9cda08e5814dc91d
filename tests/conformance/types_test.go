package conformance

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/document"
	"holt/raftfsm/znode"
)

// typedKeys has a key of each type and one without a type, with the way in which each is read after a text has replaced its data.
// A text that is missing from reads must be refused.
var typedKeys = []struct {
	declared znode.Type
	data     string
	reads    map[string]string
}{
	{znode.NumberType, "1", map[string]string{"7": "7", "0\n": "0", "2e3": "2e3"}},
	{znode.BooleanType, "true", map[string]string{"off": "false", "0\n": "false", "false": "false"}},
	{znode.ListType, "[]", map[string]string{`["a", 1]`: `["a",1]`}},
	{znode.StringType, "x", map[string]string{
		"7": `"7"`, "0\n": `"0\n"`, "2e3": `"2e3"`, "off": `"off"`, "false": `"false"`, `["a", 1]`: `"[\"a\", 1]"`, "flase": `"flase"`, "": `""`,
	}},
	{znode.NoType, "x", map[string]string{
		"7": "7", "0\n": `"0\n"`, "2e3": `"2e3"`, "off": `"off"`, "false": "false", `["a", 1]`: `["a",1]`, "flase": `"flase"`, "": `""`,
	}},
}

var typedTexts = []string{"7", "0\n", "2e3", "off", "false", `["a", 1]`, "flase", ""}

// textWrite is one way to write mere text to /typed/key. If it is atomic, it also writes /typed/other.
type textWrite struct {
	name     string
	isAtomic bool
	send     func(w *world, text, old string) (code string)
}

func textWrites() []textWrite {
	const key, other = "/typed/key", "/typed/other"
	quote := func(text string) string {
		quoted, _ := json.Marshal(text)
		return string(quoted)
	}
	overHTTP := func(name string, isAtomic bool, header, target string, body func(text, old string) string) textWrite {
		return textWrite{name, isAtomic, func(w *world, text, old string) string {
			res := httpRequest(header+"\n"+target+" "+body(text, old)).connect(w, superuser)(time.Now().Add(time.Minute))
			if strings.Contains(res.text, `"code":"wrong_type"`) { // It need not be the first line of a pipeline.
				return "wrong_type"
			}
			return res.code
		}}
	}
	raw := func(text, _ string) string { return text }
	ops := func(format, kind string) func(text, _ string) string {
		return func(text, _ string) string {
			return fmt.Sprintf(format, `{"op":"set","path":"`+other+`","data":"new"}`, `{"op":"`+kind+`","path":"`+key+`","data":`+quote(text)+`}`)
		}
	}
	overZooKeeper := func(name string, isAtomic bool, build func(set *zookeeperRequest) *zookeeperRequest) textWrite {
		return textWrite{name, isAtomic, func(w *world, text, _ string) string {
			c := w.connectZooKeeper(w.owner, ownSession)
			defer c.conn.Close()
			code := c.exchange(build(call("setData", opSetData, key, text, -1))).code
			return strings.Replace(code, "bad_arguments", "wrong_type", 1)
		}}
	}
	setOther := call("setData", opSetData, other, "new", -1)
	return []textWrite{
		overHTTP("PUT", false, "", "PUT /v1/znodes"+key, raw),
		overHTTP("a conditional PUT", false, "If-Match: *", "PUT /v1/znodes"+key, raw),
		overHTTP("a PUT with an ACL", false, "", "PUT /v1/znodes"+key+"?acl=world:anyone:rw", raw),
		overHTTP("set in a transaction", true, "", "POST /v1/txn", ops(`{"ops":[%s,%s]}`, "set")),
		overHTTP("put in a transaction", true, "", "POST /v1/txn", ops(`{"ops":[%s,%s]}`, "put")),
		overHTTP("a pipeline", false, "Content-Type: application/x-ndjson", "POST /v1/pipeline", ops("%s\n%s\n", "set")),
		overHTTP("a document", true, "", "PUT /v1/documents/typed?values=text", func(text, _ string) string {
			return `{"other":"new","key":` + quote(text) + `}`
		}),
		overHTTP("a patch", true, "", "PATCH /v1/documents/typed?values=text", func(text, old string) string {
			return `{"base":{"other":"old","key":` + quote(old) + `},"document":{"other":"new","key":` + quote(text) + `}}`
		}),
		overZooKeeper("setData", false, func(set *zookeeperRequest) *zookeeperRequest { return set }),
		overZooKeeper("setData in a batch", false, func(set *zookeeperRequest) *zookeeperRequest {
			set.pipelined = setOther
			return set
		}),
		overZooKeeper("multi", true, func(set *zookeeperRequest) *zookeeperRequest {
			return call("multi", opMulti, opSetData, false, -1, set.fields, opSetData, false, -1, setOther.fields, -1, true, -1)
		}),
	}
}

const opSetData = 5

// Text must spell the type of its key on every path of a write. The lagging member still sees a key of another type.
func TestTextMustSpellTheTypeOfItsKey(t *testing.T) {
	for _, write := range textWrites() {
		t.Run(write.name, func(t *testing.T) {
			withWorld(t, options{maxDataBytes: 100}, func(w *world) {
				for i, key := range typedKeys {
					former := typedKeys[(i+1)%len(typedKeys)]
					for _, text := range typedTexts {
						for _, lags := range []bool{false, true} {
							w.putTypedKey(former.data, former.declared)
							faults := apitest.Faults{}
							if lags {
								faults.Old = w.state()
							}
							w.putTypedKey(key.data, key.declared)
							w.node.Fail(faults)
							code := write.send(w, text, key.data)
							w.node.Fail(apitest.Faults{})

							read, isTaken := key.reads[text]
							want := fmt.Sprintf("ok %q %s", text, read)
							if !isTaken {
								want = fmt.Sprintf("wrong_type %q %s", key.data, key.data)
							}
							n := w.state().Tree.Get(znode.MustPath("/typed/key"))
							got := fmt.Sprintf("%s %q %s", code, n.Data(), w.readAsJSON(n))
							if got != want || n.Type() != key.declared.Declared() {
								t.Errorf("%q over the type %q, lagging %t: got %s and the type %q, want %s", text, key.declared, lags, got, n.Type(), want)
							}
							if other := w.state().Tree.Get(znode.MustPath("/typed/other")).Data(); write.isAtomic && (other == "new") != isTaken {
								t.Errorf("%q over the type %q, lagging %t: the other key is %s after the code %s", text, key.declared, lags, other, code)
							}
						}
					}
				}
			})
		})
	}
}

func (w *world) putTypedKey(data string, t znode.Type) {
	put := znode.PutOp(znode.MustPath("/typed/key"), data)
	put.Type = cmp.Or(t.Declared(), znode.InferredType)
	put.Parents = true
	w.apply(nil, put, znode.PutOp(znode.MustPath("/typed/other"), "old"))
}

// readAsJSON returns the value of a znode in a document.
func (w *world) readAsJSON(n *znode.Znode) string {
	entries := []document.Entry{{Path: n.Path().Parent()}, {Path: n.Path(), Data: n.Data(), Type: n.Type()}}
	text, err := document.Encode(entries, document.Format{}, document.MaxBytes)
	w.check(err)
	return strings.TrimSuffix(strings.TrimPrefix(string(text), `{"`+n.Name()+`":`), "}\n")
}
