package server

import (
	"bytes"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"holt/httpapi/apitest"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// sampleRequests has a valid request for most opcodes.
var sampleRequests = []encoded{
	create("/a", 0), encode(opCreate2, "/a/e", nil, 1, 31, "ip", "192.0.2.0/24", znode.EphemeralSequential),
	encode(opCreateTTL, "/t", "x", openACL, znode.PersistentWithTTL, int64(1000)), auth("bob:pw"), encode(opSetACL, "/a", creatorACL, 0),
	watching(opExists, "/b"), watching(opGetChildren2, "/"), encode(opAddWatch, "/", 1), set("/a", "x"), get("/a"), encode(opGetACL, "/a"),
	multi(opMulti, create("/b", 0), encode(opCheck, "/zookeeper", 0), set("/b", ""), del("/b")), multi(opMultiRead, get("/a"), encode(opGetChildren, "/a", false)),
	encode(opSetWatches2, int64(1), []string{"/a"}, []string{"/b"}, []string{"/"}, nil, []string{"/c"}), encode(opRemoveWatches, "/", 3),
	encode(opGetEphemerals, "/"), encode(opGetAllChildrenNumber, "/"), encode(opWhoAmI), encode(opSync, "/"), encode(opPing), encode(opCloseSession),
}

func addSamples(add func([]byte)) {
	var all []byte
	for i, r := range sampleRequests {
		add(frame(i+1, r))
		all = append(all, frame(i+1, r)...)
	}
	add(all)
}

// chunkReader returns at most size bytes at a time.
type chunkReader struct {
	io.Reader
	size int
}

func (r chunkReader) Read(b []byte) (int, error) { return r.Reader.Read(b[:min(len(b), r.size)]) }

// FuzzDecoder checks that the frames do not depend on how the input is split, and that any of them can be decoded.
func FuzzDecoder(f *testing.F) {
	addSamples(func(input []byte) { f.Add(input, uint16(7)) })
	for _, size := range []int{idleBufferBytes, busyBufferBytes} {
		var input []byte
		for extra := -1; extra <= 1; extra++ {
			input = append(input, encode(frame(1, get("/")), strings.Repeat("x", size-prefixBytes+extra))...)
		}
		f.Add(slices.Repeat(input, 2), uint16(500))
		f.Add(slices.Repeat(input, 2), uint16(65535))
		f.Add(input[:size], uint16(65535)) // The input ends within a frame, just as the buffer is full.
	}
	f.Fuzz(func(t *testing.T, input []byte, chunk uint16) {
		var claim limits.Claim
		must(limits.New(limits.Config{})).Open(&claim, limits.ClientID{}, time.Now())
		unread := bytes.NewReader(input)
		r := frameReader{src: chunkReader{unread, int(chunk) + 1}, claim: &claim, acquire: claim.Acquire}
		r.hasInput = func() bool { return chunk%2 == 1 && unread.Len() > 0 } // As for a socket, the end of the input does not count.
		var groups [][]byte
		for frames, err := r.next(); err == nil; frames, err = r.next() {
			if len(frames) <= busyBufferBytes { // A larger frame must stay intact without a copy.
				frames = slices.Clone(frames)
			}
			groups = append(groups, frames)
			for len(frames) > 0 {
				var one []byte
				one, frames = cutFrame(frames)
				if r := decodeRequest(one[prefixBytes:]); r.xid != xidOf(one) || r.opcode != opcodeOf(one) || len(r.items) > maxShortItems {
					t.Fatalf("%q was decoded as %+v, want the frame's xid and opcode, and at most %d items", one, r, maxShortItems)
				}
				decodeConnectRequest(one[prefixBytes:])
			}
		}
		read := slices.Concat(groups...)
		if complete, _, _ := scanFrames(input, MaxFrameBytes); !bytes.Equal(read, input[:complete]) {
			t.Fatalf("read %d bytes of frames, want the first %d of the input", len(read), complete)
		}
	})
}

// FuzzServer sends any input on a connection that has a session. No input may crash the server, make it log an error or
// an unexpected disconnect, or leave units of an admission limit in use.
func FuzzServer(f *testing.F) {
	addSamples(func(input []byte) { f.Add(input) })
	f.Fuzz(func(t *testing.T, input []byte) {
		node, network, log := apitest.NewNode(), peertest.New(), &testutil.Buffer{}
		defer node.Close()
		cfg := node.Config().ServiceConfig
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		svc := must(service.New(cfg))
		s := Start(Config{Service: svc, Logger: cfg.Logger, Status: func() Status { return Status{} }}, must(network.Listen("member:2181")))
		defer s.Close()
		conn := must(network.Dialer("192.0.2.1")(t.Context(), "tcp", "member:2181"))
		conn.Write(frame(0, int64(0), 60_000, int64(0), nil))
		if readFrame(conn) == nil {
			t.Fatalf("the server did not respond to the handshake; its log is:\n%s", log)
		}
		complete, _, _ := scanFrames(input, MaxFrameBytes)
		go conn.Write(append(slices.Clone(input[:complete]), frame(0, opCloseSession)...))
		for frames := input[:complete]; len(frames) > 0; {
			response := readFrame(conn)
			if response == nil {
				break
			}
			if len(response) < 16 {
				t.Fatalf("the response %q has no header", response)
			}
			if !bytes.HasPrefix(response, encode(eventXid)) {
				_, frames = cutFrame(frames)
			}
			if len(frames) == 0 || bytes.HasPrefix(response, encode(0)) {
				break
			}
		}
		conn.Close()
		s.Close()
		if strings.Contains(log.String(), `msg="closed a ZooKeeper connection"`) || strings.Contains(log.String(), "level=ERROR") {
			t.Errorf("a request failed unexpectedly: %s", log)
		}
		for pool := range limits.Pools() {
			want(t, "units of "+pool.String(), svc.Limits().InUse(pool), 0)
		}
	})
}
