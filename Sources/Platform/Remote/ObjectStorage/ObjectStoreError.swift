/// A failed object store operation.
///
/// Its text contains no credentials.
public struct ObjectStoreError: Error, Sendable, Equatable, CustomStringConvertible {
    public enum Kind: String, Sendable, CaseIterable {
        /// The store is unreachable, overloaded or too slow.
        case unavailable
        /// The bytes were damaged in transit.
        case checksumMismatch
        /// The object does not exist.
        case notFound
        /// The object ends before the requested range does.
        case invalidRange
        case invalidKey
        /// The object, or the result of a read, exceeds one of `ObjectLimits`.
        case tooLarge
        /// The credentials are missing or wrong, or lack a permission.
        case accessDenied
        /// The bucket, region, endpoint, certificate or directory is wrong.
        case misconfigured
        /// The store rejected the request for another reason, or its response is invalid.
        case rejected
        /// The calling task was cancelled.
        case cancelled
    }

    public var kind: Kind
    /// What failed and why.
    public var message: String
    /// What an operator can do about it, if that is known.
    public var fix: String?
    /// Whether the store has no space left, which waiting is unlikely to change.
    public var isFull: Bool = false

    public init(_ kind: Kind, _ message: String, fix: String? = nil) {
        self.kind = kind
        self.message = message
        self.fix = fix
    }

    /// Whether the same call may succeed later without anybody changing anything.
    public var isTransient: Bool { kind == .unavailable || kind == .checksumMismatch }

    public var description: String { fix.map { "\(message): \($0)" } ?? message }
}

extension ObjectStoreError {
    public static let cancelled = ObjectStoreError(.cancelled, "the operation was cancelled")

    public static func notFound(_ key: String, in location: String) -> ObjectStoreError {
        ObjectStoreError(.notFound, "'\(key)' does not exist in \(location)")
    }

    public static func invalidRange(_ range: Range<Int>, of key: String) -> ObjectStoreError {
        ObjectStoreError(.invalidRange, "'\(key)' does not contain the bytes \(range)")
    }
}
