public import MartletKeyspace
public import MartletModel

/// What a replica has of a value that a peer asks for.
public enum ValueCopy: Sendable, Equatable {
    case intact(ByteSlice)
    case damaged

    /// The replica has not applied the version yet, or has compacted it away.
    case absent
}

/// A peer note with which the replicas of a keyspace repair damaged values.
///
///     kind · group: UInt64 · type: UInt8 · then:
///     0 request  ID: UInt64 · each handle: seed, generation, revision, sub: 64 bits · length, CRC: UInt32
///     1 answer   ID: UInt64 · each copy: 0 and the length-prefixed value, 1 if damaged, or 2 if absent
///     2 bypass   first and last index: UInt64
public struct ValueMessage: Sendable, Equatable {
    public enum Body: Sendable, Equatable {
        case request(id: UInt64, [ValueHandle])

        /// In the order of the request.
        case answer(id: UInt64, [ValueCopy])

        /// Asks for a snapshot at one of these committed entries, the first of which cannot be applied.
        case bypass(ClosedRange<LogIndex>)
    }

    /// A request asks for no more than this, except for a single larger value.
    static let valuesMax = 1_024
    static let valueBytesMax = 256 << 10

    public let group: GroupID
    public let body: Body

    public init(group: GroupID, _ body: Body) {
        self.group = group
        self.body = body
    }

    /// The leading handles that fit in one request.
    static func batch(of handles: ArraySlice<ValueHandle>) -> ArraySlice<ValueHandle> {
        var byteCount = 0
        let fitting = handles.prefix(valuesMax).prefix {
            byteCount += Int($0.digest.byteCount)
            return byteCount <= valueBytesMax
        }
        return handles.prefix(max(1, fitting.count))
    }

    public var encoded: ByteSlice {
        var writer = GroupMessage.valueRepair.writer(for: group)
        switch body {
        case .request(let id, let handles):
            writer.byte(0)
            writer.integer(id)
            for handle in handles { handle.encode(into: &writer) }
        case .answer(let id, let answers):
            writer.byte(1)
            writer.integer(id)
            for copy in answers { copy.encode(into: &writer) }
        case .bypass(let indexes):
            writer.byte(2)
            writer.integer(indexes.lowerBound.number)
            writer.integer(indexes.upperBound.number)
        }
        return writer.slice
    }

    public init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        group = try GroupMessage.valueRepair.group(from: &reader)
        switch try reader.byte() {
        case 0:
            let id = try reader.integer(UInt64.self)
            let handles = try Self.list(from: &reader, ValueHandle.init(from:))
            guard Self.batch(of: handles[...]).count == handles.count else {
                throw .malformed("the requested values are too large")
            }
            body = .request(id: id, handles)
        case 1:
            let id = try reader.integer(UInt64.self)
            body = .answer(id: id, try Self.list(from: &reader, ValueCopy.init(from:)))
        case 2:
            let (first, last) = (LogIndex(try reader.integer()), LogIndex(try reader.integer()))
            guard .zero < first, first <= last else { throw .malformed("invalid range of entries") }
            body = .bypass(first...last)
        case let type: throw .malformed("unknown value message \(type)")
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a value message") }
    }

    private static func list<Element>(
        from reader: inout ByteReader,
        _ decode: (inout ByteReader) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        var elements: [Element] = []
        while !reader.isAtEnd, elements.count < valuesMax { elements.append(try decode(&reader)) }
        return elements
    }
}

extension ValueHandle {
    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        try self.init(
            history: HistoryID(seed: reader.integer(), generation: reader.integer()),
            position: ChangePosition(revision: Revision(reader.integer()), sub: reader.integer()),
            digest: ValueDigest(byteCount: reader.integer(), checksum: reader.integer())
        )
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        writer.integer(history.seed)
        writer.integer(history.generation)
        writer.integer(position.revision.number)
        writer.integer(position.sub)
        writer.integer(digest.byteCount)
        writer.integer(digest.checksum)
    }
}

extension ValueCopy {
    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .intact(try reader.lengthPrefixed())
        case 1: self = .damaged
        case 2: self = .absent
        case let type: throw .malformed("unknown kind of copy \(type)")
        }
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .intact(let value):
            writer.byte(0)
            writer.lengthPrefixed(value)
        case .damaged: writer.byte(1)
        case .absent: writer.byte(2)
        }
    }
}
