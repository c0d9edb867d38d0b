internal import MartletModel

/// Conditions and operations that the server evaluates atomically, at one revision.
///
/// ```swift
/// let transaction = try KeyTransaction()
///     .when(.unchanged(entry))
///     .then(.put(stock, entry.value - 1))
///     .otherwise(.get(stock))
/// ```
///
/// By default, a server allows 128 conditions and 128 operations per branch. A branch may write each
/// key only once.
public struct KeyTransaction: Sendable {
    private(set) var request = TxnRequest()

    /// Creates a transaction without conditions or operations.
    public init() {}

    /// Adds conditions, all of which must hold for the transaction to succeed.
    ///
    /// - Parameter conditions: The conditions.
    /// - Returns: The extended transaction.
    public func when(_ conditions: Condition...) -> KeyTransaction { when(conditions) }

    /// Adds an array of conditions, all of which must hold for the transaction to succeed.
    ///
    /// - Parameter conditions: The conditions.
    /// - Returns: The extended transaction.
    public func when(_ conditions: [Condition]) -> KeyTransaction {
        var extended = self
        extended.request.compare += conditions.map(\.compare)
        return extended
    }

    /// Adds operations that run in order if all conditions hold.
    ///
    /// - Parameter operations: The operations.
    /// - Returns: The extended transaction.
    public func then(_ operations: Operation...) -> KeyTransaction { then(operations) }

    /// Adds an array of operations that run in order if all conditions hold.
    ///
    /// - Parameter operations: The operations.
    /// - Returns: The extended transaction.
    public func then(_ operations: [Operation]) -> KeyTransaction {
        var extended = self
        extended.request.success += operations.map { RequestOp(request: $0.request) }
        return extended
    }

    /// Adds operations that run in order if a condition does not hold.
    ///
    /// - Parameter operations: The operations.
    /// - Returns: The extended transaction.
    public func otherwise(_ operations: Operation...) -> KeyTransaction { otherwise(operations) }

    /// Adds an array of operations that run in order if a condition does not hold.
    ///
    /// - Parameter operations: The operations.
    /// - Returns: The extended transaction.
    public func otherwise(_ operations: [Operation]) -> KeyTransaction {
        var extended = self
        extended.request.failure += operations.map { RequestOp(request: $0.request) }
        return extended
    }

    /// A step of a transaction.
    public struct Operation: Sendable {
        let request: RequestOp.Request

        /// Reads a key, for ``KeyTransactionResult/entry(for:)``.
        ///
        /// - Parameter key: The key.
        /// - Returns: The operation.
        public static func get<Value>(_ key: Key<Value>) -> Operation {
            Operation(request: .requestRange(RangeRequest(key: key.slice)))
        }

        /// Reads a whole range, for ``KeyTransactionResult/entries(in:)``.
        ///
        /// - Parameter range: The keys.
        /// - Returns: The operation.
        public static func list<Value>(_ range: KeyRange<Value>) -> Operation {
            Operation(request: .requestRange(RangeRequest(range, pageSize: 0)))
        }

        /// Stores a value.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - value: Its new value.
        ///   - lease: The lease whose end deletes the key.
        /// - Returns: The operation.
        /// - Throws: ``MartletError`` if the value cannot be encoded.
        public static func put<Value>(
            _ key: Key<Value>,
            _ value: Value,
            lease: LeaseID? = nil
        ) throws -> Operation {
            Operation(request: .requestPut(try PutRequest(key, value, lease: lease)))
        }

        /// Deletes a key.
        ///
        /// - Parameter key: The key.
        /// - Returns: The operation.
        public static func delete<Value>(_ key: Key<Value>) -> Operation {
            Operation(request: .requestDeleteRange(DeleteRangeRequest(key: key.slice)))
        }

        /// Deletes all keys of a range.
        ///
        /// - Parameter range: The keys.
        /// - Returns: The operation.
        public static func deleteAll<Value>(in range: KeyRange<Value>) -> Operation {
            let (key, end) = range.bounds
            return Operation(
                request: .requestDeleteRange(DeleteRangeRequest(key: key, rangeEnd: end))
            )
        }

        /// Runs a nested transaction, whose conditions see the state before the outer one.
        ///
        /// - Parameter transaction: The nested transaction.
        /// - Returns: The operation.
        public static func nested(_ transaction: KeyTransaction) -> Operation {
            Operation(request: .requestTxn(transaction.request))
        }
    }
}

extension TxnRequest {
    var isReadOnly: Bool {
        (success + failure).allSatisfy { operation in
            switch operation.request {
            case .requestRange: true
            case .requestTxn(let nested): nested.isReadOnly
            case .requestPut, .requestDeleteRange, nil: false
            }
        }
    }
}
