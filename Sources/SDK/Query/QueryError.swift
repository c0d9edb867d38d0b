/// Why a query cannot run or finish, other than a failed request to the cluster.
public struct QueryError: Error, Sendable, Equatable {
    /// A kind of failure.
    public enum Code: Sendable {
        /// The SQL is invalid, or is not one `SELECT` statement.
        case invalidQuery

        /// The statement failed while it ran, for example on malformed JSON or a full disk.
        case failed

        /// The query exceeded a limit.
        case limitExceeded
    }

    /// The kind of failure.
    public let code: Code

    /// What failed.
    public let message: String

    /// What to do about it, if that is not obvious.
    public let hint: String?

    package init(_ code: Code, _ message: String, hint: String? = nil) {
        self.code = code
        self.message = message
        self.hint = hint
    }

    /// Throws unless the name can be sent in the header that selects a keyspace.
    package static func validate(keyspace name: String) throws(QueryError) {
        guard (1...255).contains(name.utf8.count), name.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
        else {
            throw QueryError(.invalidQuery, "'\(name.prefix(255))' is not a valid keyspace name")
        }
    }
}

extension QueryError: CustomStringConvertible {
    /// The message and the hint.
    public var description: String { message + (hint.map { "; " + $0 } ?? "") }
}
