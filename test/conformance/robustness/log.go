// The validators read the committed requests from etcd's WAL, so Coxswain's log is converted to one.

package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type position struct{ index, term uint64 }

type entry struct {
	previousTerm uint64
	body         []byte // the type and the payload
}

func varint(b *[]byte) uint64 {
	value, n := binary.Uvarint(*b)
	*b = (*b)[n:]
	return value
}

// readEntries adds a member's entries, including overwritten ones. Format: raft/wal/record.h.
func readEntries(dir string, all map[position]entry) {
	const header, entryRecord = 17, 1
	terms := map[uint64]uint64{0: 0}
	for _, name := range must(filepath.Glob(dir + "/*.wal")) {
		b := must(os.ReadFile(name))
		if len(b) < header {
			continue
		}
		for b = b[15+binary.LittleEndian.Uint32(b[7:]):]; len(b) > header && b[header-1] != 0; {
			end := header + binary.LittleEndian.Uint32(b)
			if body := b[header:end]; b[header-1] == entryRecord {
				at := position{varint(&body), varint(&body)}
				terms[at.index] = at.term
				// Unknown after a snapshot, but then the leader's log has it.
				if previous, known := terms[at.index-1]; known {
					all[at] = entry{previous, body}
				}
			}
			b = b[end:]
		}
	}
}

// committedLog follows the newest entry back to the first. No single member need have them all.
func committedLog(dirs []string) (log [][]byte) {
	all := map[position]entry{}
	for _, dir := range dirs {
		readEntries(dir, all)
	}
	var at position
	for other := range all {
		if other.term > at.term || other.term == at.term && other.index > at.index {
			at = other
		}
	}
	for ; at.index > 0; at = (position{at.index - 1, all[at].previousTerm}) {
		if all[at].body == nil {
			panic(fmt.Sprintf("no member has logged entry %d of term %d", at.index, at.term))
		}
		log = append(log, all[at].body)
	}
	slices.Reverse(log)
	return log
}

// writeWAL creates an etcd data directory. Formats: kvstore/replica/proposals.h and kvstore/proto/command.proto.
func writeWAL(log [][]byte, dir string) {
	names := map[protowire.Number]protoreflect.Name{1: "put", 2: "delete_range", 3: "txn", 4: "compaction", 5: "lease_grant", 6: "lease_revoke"}
	fields := (&pb.InternalRaftRequest{}).ProtoReflect().Descriptor().Fields()
	var entries []*raftpb.Entry
	for _, b := range log {
		if b[0] != 0 || len(b) == 1 {
			continue
		}
		b = b[1:]
		varint(&b)
		for varint(&b); len(b) > 0; {
			varint(&b)
			size := varint(&b)
			number, _, n := protowire.ConsumeTag(b)
			// run.py lengthens the log with puts that fail.
			if name := names[number]; name != "" && !bytes.Contains(b[:size], []byte("log-filler")) {
				request, _ := protowire.ConsumeBytes(b[n:])
				data := protowire.AppendBytes(protowire.AppendTag(nil, fields.ByName(name).Number(), protowire.BytesType), request)
				entries = append(entries, &raftpb.Entry{Index: proto.Uint64(uint64(len(entries) + 1)), Term: proto.Uint64(1), Data: data})
			}
			b = b[size:]
		}
	}
	out := must(wal.Create(zap.NewNop(), dir+"/member/wal", nil))
	ok(out.Save(&raftpb.HardState{Term: proto.Uint64(1), Commit: proto.Uint64(uint64(len(entries)))}, entries))
	ok(out.Close())
}
