internal import MartletModel

/// A batch body as a list of slices for one vectored write.
struct EncodedBatch {
    struct Slice {
        var bytes: ByteSlice

        /// The CRC-32C of `bytes`, if already known.
        var checksum: UInt32?
    }

    /// The encoded records, without links until `RecordCodec.link` prepends them.
    var slices: [Slice]

    /// The distinct groups that get a link.
    var groups: [GroupID]

    /// The body length in bytes, counting the links even before they are added.
    var byteCount: Int

    /// Returns the CRC-32C of the concatenated slices, starting from `seed`.
    func checksum(from seed: CRC32C) -> UInt32 {
        var checksum = seed
        for slice in slices { checksum.add(slice.bytes, checksum: slice.checksum) }
        return checksum.value
    }
}

/// The records of a batch.
///
///     1 state   group · term · vote · commit index            8 bytes each, little-endian
///     2 marker  group · index · term
///     3 entry   group · index · term · kind: 1 byte · length: UInt32 · payload
///     4 marker that replaces the log before it: as 2
///     5 truncation  group · index · term
///     6 damage status  group · 1 intact, 0 damaged: 1 byte
///     7 link    group · the number of the batch before that held something of it
enum RecordCodec {
    private static let state: UInt8 = 1
    private static let marker: UInt8 = 2
    private static let entry: UInt8 = 3
    private static let replacement: UInt8 = 4
    private static let truncation: UInt8 = 5
    private static let status: UInt8 = 6
    private static let link: UInt8 = 7
    static let linkBytes = 17

    /// The size of an entry record without its payload.
    static let entryHeadBytes = 30

    static func encode(_ batch: JournalBatch) -> EncodedBatch {
        let copied = batch.entries.reduce(0) { $0 + (isCopied($1) ? $1.payload.count : 0) }
        var writer = ByteWriter(
            capacity: 64 + batch.states.count * 33 + batch.entries.count * entryHeadBytes + copied
        )
        for group in batch.states { encode(group, into: &writer) }
        for marker in batch.markers {
            let kind = marker.replacesLog ? replacement : Self.marker
            encode(kind, marker.group, marker.index, marker.term, into: &writer)
        }
        for truncation in batch.truncations {
            encode(
                Self.truncation,
                truncation.group,
                truncation.index,
                truncation.term,
                into: &writer
            )
        }
        for status in batch.damageStatuses {
            writer.byte(Self.status)
            writer.integer(status.group.number)
            writer.byte(status.isIntact ? 1 : 0)
        }
        // Headers and short payloads share one buffer; long payloads are spliced in without
        // copying.
        var splices: [(end: Int, payload: EncodedBatch.Slice)] = []
        for entry in batch.entries {
            encode(entry, into: &writer)
            if isCopied(entry) {
                writer.slice(entry.payload)
            } else {
                let payload = EncodedBatch.Slice(
                    bytes: entry.payload,
                    checksum: entry.payloadChecksum
                )
                splices.append((writer.count, payload))
            }
        }
        let heads = writer.slice
        var slices: [EncodedBatch.Slice] = []
        slices.reserveCapacity(splices.count * 2 + 2)
        var start = 0
        for splice in splices {
            slices.append(EncodedBatch.Slice(bytes: heads[start..<splice.end]))
            slices.append(splice.payload)
            start = splice.end
        }
        if start < heads.count {
            slices.append(EncodedBatch.Slice(bytes: heads[start..<heads.count]))
        }
        return encoded(slices, of: batch.groups)
    }

    /// Returns a batch that holds only a link for each of `groups`.
    static func census(of groups: [GroupID]) -> EncodedBatch { encoded([], of: groups) }

    private static func encoded(
        _ slices: [EncodedBatch.Slice],
        of groups: [GroupID]
    ) -> EncodedBatch {
        let byteCount = slices.reduce(groups.count * linkBytes) { $0 + $1.bytes.count }
        return EncodedBatch(slices: slices, groups: groups, byteCount: byteCount)
    }

    /// Prepends the links; `previous` returns the number of a group's latest batch.
    static func link(
        _ batch: EncodedBatch,
        to previous: (GroupID) -> UInt64
    ) -> EncodedBatch {
        guard !batch.groups.isEmpty else { return batch }
        var writer = ByteWriter(capacity: batch.groups.count * linkBytes)
        for group in batch.groups {
            writer.byte(link)
            writer.integer(group.number)
            writer.integer(previous(group))
        }
        var linked = batch
        linked.slices.insert(EncodedBatch.Slice(bytes: writer.slice), at: 0)
        return linked
    }

    private static func isCopied(_ entry: JournalEntry) -> Bool {
        entry.payload.count <= JournalLimits.copiedPayloadBytesMax
    }

    private static func encode(_ group: JournalGroupState, into writer: inout ByteWriter) {
        writer.byte(state)
        writer.integer(group.group.number)
        writer.integer(group.state.term.number)
        writer.integer(group.state.votedFor)
        writer.integer(group.state.commitIndex.number)
    }

    private static func encode(
        _ kind: UInt8,
        _ group: GroupID,
        _ index: LogIndex,
        _ term: Term,
        into writer: inout ByteWriter
    ) {
        writer.byte(kind)
        writer.integer(group.number)
        writer.integer(index.number)
        writer.integer(term.number)
    }

    private static func encode(_ entry: JournalEntry, into writer: inout ByteWriter) {
        let length = UInt32(entry.payload.count)
        writer.filled(entryHeadBytes) { bytes in
            bytes[0] = Self.entry
            bytes.storeBytes(of: entry.group.number.littleEndian, toByteOffset: 1, as: UInt64.self)
            bytes.storeBytes(of: entry.index.number.littleEndian, toByteOffset: 9, as: UInt64.self)
            bytes.storeBytes(of: entry.term.number.littleEndian, toByteOffset: 17, as: UInt64.self)
            bytes[25] = entry.kind
            bytes.storeBytes(of: length.littleEndian, toByteOffset: 26, as: UInt32.self)
        }
    }

    /// Decodes a plaintext batch body; the payloads share the storage of `body`.
    static func decode(_ body: ByteSlice) throws(DecodeError) -> JournalBatch {
        var batch = JournalBatch()
        var reader = ByteReader(body)
        while !reader.isAtEnd {
            let kind = try reader.byte()
            let group = GroupID(try reader.integer())
            switch kind {
            case state:
                let state = JournalState(
                    term: Term(try reader.integer()),
                    votedFor: try reader.integer(),
                    commitIndex: LogIndex(try reader.integer())
                )
                batch.states.append(JournalGroupState(group: group, state: state))
            case marker, replacement:
                batch.markers.append(
                    SnapshotMarker(
                        group: group,
                        index: LogIndex(try reader.integer()),
                        term: Term(try reader.integer()),
                        replacesLog: kind == replacement
                    )
                )
            case truncation:
                batch.truncations.append(
                    JournalTruncation(
                        group: group,
                        index: LogIndex(try reader.integer()),
                        term: Term(try reader.integer())
                    )
                )
            case status:
                batch.damageStatuses.append(
                    DamageStatus(group: group, isIntact: try reader.byte() != 0)
                )
            case entry: batch.entries.append(try decodeEntry(of: group, from: &reader))
            case link:
                batch.links.append(JournalLink(group: group, previous: try reader.integer()))
            default: throw .malformed("unknown record kind \(kind)")
            }
        }
        return batch
    }

    private static func decodeEntry(
        of group: GroupID,
        from reader: inout ByteReader
    ) throws(DecodeError) -> JournalEntry {
        let index = LogIndex(try reader.integer())
        let term = Term(try reader.integer())
        let kind = try reader.byte()
        let length = try reader.integer(UInt32.self)
        let payload = try reader.slice(Int(length))
        return JournalEntry(group: group, index: index, term: term, kind: kind, payload: payload)
    }
}
