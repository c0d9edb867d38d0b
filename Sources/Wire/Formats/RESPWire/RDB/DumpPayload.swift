public import MartletModel

// The payload of `DUMP` and `RESTORE`:
//
//     type: 1 byte · the value as in an RDB file · version: 2 bytes · CRC-64: 8 bytes
extension KeyContents {
    private static let trailerBytes: Int = 10

    /// Returns nil if the version or the checksum is wrong; `limits` apply to the whole value too.
    public init?(dump: ByteSlice, limits: RDBLimits) throws(RDBError) {
        let end: Int = dump.count - Self.trailerBytes
        guard end >= 0 else { return nil }
        var trailer = RDBInput(dump[end..<dump.count], limits: limits)
        let version = Int(try trailer.integer(UInt16.self))
        guard RDBType.isKnown(version: version),
            try trailer.integer(UInt64.self) == CRC64.of(dump[0..<end + 2])
        else { return nil }
        var input = RDBInput(dump[0..<end], limits: limits)
        input.expansionBudget = limits.bytes
        var value = try RDBValueReader(RDBType(input.byte(), version: version), from: &input)
        self = try value.piece(of: limits, from: &input)
        guard value.isFinished, footprint.bytes <= limits.bytes else {
            throw .unsupported("more than \(limits.elements) elements or \(limits.bytes) bytes")
        }
        guard input.isAtEnd(), !isEmpty else { throw .corrupt("the value's length") }
    }

    /// Whether no key can have these contents; a string or a stream may be empty.
    public var isEmpty: Bool {
        if case .stream = self { false } else { footprint.elements == 0 }
    }

    /// The number of elements and their bytes, without a stream's groups.
    public var footprint: RDBLimits {
        func total<Item>(_ items: [Item], _ size: (Item) -> Int) -> RDBLimits {
            RDBLimits(bytes: items.reduce(0) { $0 + size($1) }, elements: items.count)
        }
        return switch self {
        case .string(let value): total([value], \.count)
        case .list(let values), .set(let values): total(values, \.count)
        case .zset(let members): total(members, \.name.count)
        case .hash(let fields): total(fields) { $0.name.count + $0.value.count }
        case .stream(let stream): total(stream.entries) { $0.fields.reduce(0) { $0 + $1.count } }
        }
    }

    /// The payload in a version that Redis 7.0 and Valkey read, except that field expiry needs Valkey 9.
    ///
    /// Only with `keepsActiveTimes`, which needs Redis 7.2, has it the times when consumers last got an entry.
    public func dump(keepsActiveTimes: Bool = false) -> ByteSlice {
        var output = ByteWriter(capacity: footprint.bytes + 32)
        var version: Int = 9
        func begin(_ type: RDBType, _ count: Int?) {
            output.byte(type.rawValue)
            if let count { output.length(count) }
        }
        switch self {
        case .string(let value):
            begin(.string, nil)
            output.string(value)
        case .list(let values), .set(let values):
            if case .list = self { begin(.list, values.count) } else { begin(.set, values.count) }
            for value in values { output.string(value) }
        case .zset(let members):
            begin(.zset, members.count)
            for member in members {
                output.string(member.name)
                output.integer(member.score.bitPattern)
            }
        case .hash(let fields):
            let expires: Bool = fields.contains { $0.expiresAt != 0 }
            if expires { version = RDBType.valkeyVersion }
            begin(expires ? .valkeyExpiringHash : .hash, fields.count)
            for field in fields {
                output.string(field.name)
                output.string(field.value)
                if expires { output.integer(field.expiresAt == 0 ? -1 : field.expiresAt) }
            }
        case .stream(let stream):
            version = keepsActiveTimes ? 11 : 10
            begin(keepsActiveTimes ? .stream3 : .stream2, nil)
            output.stream(stream, keepsActiveTimes: keepsActiveTimes)
        }
        output.integer(UInt16(version))
        output.integer(CRC64.of(output.slice))
        return output.slice
    }
}

extension ByteWriter {
    /// Redis's default.
    private static let entriesPerNode: Int = 100

    /// A negative number is written as its two's complement.
    fileprivate mutating func length(_ length: some BinaryInteger) {
        let number = UInt64(truncatingIfNeeded: length)
        if number < 0x40 { return byte(UInt8(number)) }
        if number < 0x4000 { return integer((0x4000 | UInt16(number)).byteSwapped) }
        byte(number <= UInt32.max ? 0x80 : 0x81)
        number <= UInt32.max ? integer(UInt32(number).byteSwapped) : integer(number.byteSwapped)
    }

    fileprivate mutating func string(_ bytes: ByteSlice) {
        length(bytes.count)
        slice(bytes)
    }

    fileprivate mutating func stream(_ stream: StreamContents, keepsActiveTimes: Bool) {
        let starts = Array(stride(from: 0, to: stream.entries.count, by: Self.entriesPerNode))
        length(starts.count)
        for start in starts { node(stream.entries[start...].prefix(Self.entriesPerNode)) }
        length(stream.entries.count)
        id(stream.lastID)
        id(stream.entries.first?.id ?? StreamEntryID())
        id(stream.maxDeletedID)
        length(stream.entriesAdded)
        length(stream.groups.count)
        for group in stream.groups {
            string(group.name)
            id(group.lastDelivered)
            length(group.entriesRead ?? -1)
            let pending = group.consumers.flatMap(\.pending).sorted { $0.id < $1.id }
            length(pending.count)
            for delivery in pending {
                rawID(delivery.id)
                integer(delivery.time)
                length(delivery.count)
            }
            length(group.consumers.count)
            for consumer in group.consumers {
                string(consumer.name)
                integer(consumer.seenAt)
                if keepsActiveTimes { integer(consumer.activeAt) }
                length(consumer.pending.count)
                for delivery in consumer.pending { rawID(delivery.id) }
            }
        }
    }

    /// The entries share no field names; see `RDBStreamReader`.
    private mutating func node(_ entries: ArraySlice<StreamContents.Entry>) {
        let base: StreamEntryID = entries[entries.startIndex].id
        var pack = ListpackWriter()
        for number in [entries.count, 0, 0, 0] { pack.number(number) }
        for entry in entries {
            pack.number(0)
            pack.number(entry.id.milliseconds &- base.milliseconds)
            pack.number(entry.id.sequence &- base.sequence)
            pack.number(entry.fields.count / 2)
            for field in entry.fields { pack.string(field) }
            pack.number(entry.fields.count + 4)
        }
        length(16)
        rawID(base)
        string(pack.slice)
    }

    private mutating func id(_ id: StreamEntryID) {
        length(id.milliseconds)
        length(id.sequence)
    }

    private mutating func rawID(_ id: StreamEntryID) {
        integer(id.milliseconds.byteSwapped)
        integer(id.sequence.byteSwapped)
    }
}
