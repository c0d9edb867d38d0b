internal import MartletModel

/// The outcome of a transaction, and what it read.
public struct KeyTransactionResult: Sendable {
    /// Whether all conditions held, so that the `then` operations ran.
    public let succeeded: Bool

    /// The keyspace's revision after the transaction, which is that of its writes if it made any.
    public let revision: Int64

    /// The number of keys that the transaction deleted.
    public private(set) var deletedCount = 0

    /// The reads that ran, in order, including those of nested transactions.
    private var reads: [(request: RangeRequest, pairs: [KeyValue])] = []

    init(_ request: TxnRequest, _ response: TxnResponse) {
        succeeded = response.succeeded
        revision = response.header?.revision ?? 0
        collect(request, response)
    }

    /// Returns what the transaction's last `get` of a key found.
    ///
    /// - Parameter key: The key.
    /// - Returns: The entry, or nil if the key did not exist.
    /// - Throws: ``MartletError`` if the branch that ran did not read the key, or the value cannot be
    ///   decoded.
    public func entry<Value>(for key: Key<Value>) throws -> KeyEntry<Value>? {
        try pairs(key: key.slice, end: .empty).first.map { try KeyEntry($0, key.codec) }
    }

    /// Returns what the transaction's last `list` of a range found.
    ///
    /// - Parameter range: The keys.
    /// - Returns: The entries, in the byte order of their keys.
    /// - Throws: ``MartletError`` if the branch that ran did not read the range, or a value cannot be
    ///   decoded.
    public func entries<Value>(in range: KeyRange<Value>) throws -> [KeyEntry<Value>] {
        let (key, end) = range.bounds
        return try pairs(key: key, end: end).map { try KeyEntry($0, range.codec) }
    }

    func pairs(key: ByteSlice, end: ByteSlice) throws -> [KeyValue] {
        guard let read = reads.last(where: { $0.request.key == key && $0.request.rangeEnd == end })
        else {
            let branch = succeeded ? "then" : "otherwise"
            let message = "the transaction's '\(branch)' operations did not read '\(key.text)'"
            throw MartletError(.invalidArgument, message)
        }
        return read.pairs
    }

    private mutating func collect(_ request: TxnRequest, _ response: TxnResponse) {
        let operations = response.succeeded ? request.success : request.failure
        for (operation, result) in zip(operations, response.responses) {
            switch (operation.request, result.response) {
            case (.requestRange(let range), .responseRange(let found)):
                reads.append((range, found.kvs))
            case (_, .responseDeleteRange(let deletion)): deletedCount += Int(deletion.deleted)
            case (.requestTxn(let nested), .responseTxn(let outcome)): collect(nested, outcome)
            default: continue
            }
        }
    }
}
