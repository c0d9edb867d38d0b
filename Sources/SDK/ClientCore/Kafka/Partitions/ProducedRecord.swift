public import MartletModel

/// A record that is to be written.
public struct ProducedRecord: Sendable {
    /// Records of one key come into one partition, in their order.
    public var key: ByteSlice?

    /// Nil deletes the key from a compacted topic.
    public var value: ByteSlice?

    public var headers: [(name: ByteSlice, value: ByteSlice?)]

    /// Milliseconds since 1970.
    public var timestamp: Int64

    /// Nil: by the key, or by turns.
    public var partition: Int32?

    public init(
        key: ByteSlice? = nil,
        value: ByteSlice?,
        headers: [(name: ByteSlice, value: ByteSlice?)] = [],
        timestamp: Int64,
        partition: Int32? = nil
    ) {
        self.key = key
        self.value = value
        self.headers = headers
        self.timestamp = timestamp
        self.partition = partition
    }

    /// About what it takes in a batch.
    public var byteCount: Int {
        let headers = headers.reduce(0) { $0 + $1.name.count + ($1.value?.count ?? 0) + 10 }
        return (key?.count ?? 0) + (value?.count ?? 0) + headers + 20
    }
}
