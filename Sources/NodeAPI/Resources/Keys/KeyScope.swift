internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
public import MartletModel

/// One key, or the keys with a prefix.
public struct KeyScope: Sendable, CustomStringConvertible {
    public let key: ByteSlice
    public let isPrefix: Bool

    public init(_ key: ByteSlice, isPrefix: Bool) {
        self.key = key
        self.isPrefix = isPrefix
    }

    public var isEverything: Bool { isPrefix && key.isEmpty }

    /// etcd rejects an empty key, and reads the range from NUL to NUL as all keys.
    public var start: ByteSlice { isEverything ? ByteSlice([0]) : key }

    /// The exclusive end, or empty for a single key.
    public var end: ByteSlice {
        guard isPrefix else { return .empty }
        let bytes = key.array
        guard let last = bytes.lastIndex(where: { $0 < 0xff }) else { return ByteSlice([0]) }
        return ByteSlice(Array(bytes[..<last]) + [bytes[last] + 1])
    }

    public var description: String {
        isEverything ? "all keys" : "\(isPrefix ? "the keys with prefix" : "key") '\(key.text)'"
    }

    /// The request for the first page of a query.
    public func request(_ query: HistoryRequest.Query, keysOnly: Bool = false) -> HistoryRequest {
        HistoryRequest(key: start, rangeEnd: end, keysOnly: keysOnly, query: query)
    }

    /// The plan to delete these keys; `count` is nil if they were not counted.
    public func deletionPlan(in keyspace: String, count: Int64?) throws -> LossPlan {
        try Self.requireDeletable(in: keyspace)
        let subject = count.map { Count.of(Int($0), "key") } ?? description
        return LossPlan(
            "delete \(self) from keyspace \(keyspace)",
            effects: ["this deletes \(subject) from keyspace \(keyspace)"]
        )
    }

    /// Throws for a service's keyspace, where a deletion could not be reverted and frees identifiers.
    public static func requireDeletable(in keyspace: String) throws {
        guard KeyspaceName.isSystem(keyspace) else { return }
        throw ClientError(
            .failedPrecondition,
            "martlet: a service keeps its state in \(keyspace); delete it with the service's own commands"
        )
    }
}
