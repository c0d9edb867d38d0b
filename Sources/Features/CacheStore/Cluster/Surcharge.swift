internal import MartletFormats
public import MartletModel

/// What the receiving node still has to do for executed operations: charge the quotas, and publish messages.
///
/// The charge covers the commands of scripts, `Store.generatedBytes`, and backed values that are stored again.
public struct Surcharge: Sendable, Equatable {
    public static let zero = Surcharge()

    public internal(set) var requests: Int
    public internal(set) var writtenBytes: Int

    /// The words of each `PUBLISH` and `SPUBLISH` that scripts have called.
    public internal(set) var messages: [[ByteSlice]] = []

    public init(requests: Int = 0, writtenBytes: Int = 0) {
        self.requests = requests
        self.writtenBytes = writtenBytes
    }

    /// The surcharge of operations that have made a keyspace store this many bytes, none of which counts twice.
    public func covering(storedBytes: Int, by operations: some Sequence<Operation>) -> Surcharge {
        let unpaid = operations.reduce(storedBytes) { $0 - $1.paidBytes }
        var covered = self
        covered.writtenBytes = max(writtenBytes, unpaid)
        return covered
    }

    mutating func add(_ other: Surcharge) {
        requests += max(0, other.requests)
        writtenBytes += max(0, other.writtenBytes)
        messages += other.messages
    }

    init(from reader: inout ByteReader, hasMessages: Bool) throws(DecodeError) {
        requests = Int(try reader.integer() as UInt32)
        writtenBytes = Int(try reader.integer() as UInt32)
        for _ in 0..<(hasMessages ? try reader.varint() : 0) {
            messages.append(
                try [reader.lengthPrefixed(), reader.lengthPrefixed(), reader.lengthPrefixed()]
            )
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(UInt32(clamping: requests))
        writer.integer(UInt32(clamping: writtenBytes))
        guard !messages.isEmpty else { return }
        writer.varint(UInt64(messages.count))
        for word in messages.joined() { writer.lengthPrefixed(word) }
    }
}

extension Operation {
    /// What the client's request has paid to the write quota.
    ///
    /// `importkey` comes from a node, and a script's source may come from the script cache.
    var paidBytes: Int {
        guard isWrite, command != .importkey else { return 0 }
        return request.byteCount - (isScript ? request[1].count : 0)
    }
}
