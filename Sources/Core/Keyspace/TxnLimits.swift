public import MartletModel

/// How many operations a transaction may have.
///
/// These are admission limits. A replica applies a committed transaction of any size, so nodes
/// with different limits keep the same state.
public struct TxnLimits: Sendable, Equatable {
    /// Operations in the longest list; nested lists may have only what it leaves.
    public let perList: Int

    /// Operations in all lists together.
    public let total: Int

    /// The default, which nodes below feature level 6 also enforce when they apply a transaction.
    public static let standard = TxnLimits(perList: KeyspaceLimits.operationsDefault)

    static let unlimited = TxnLimits(perList: .max, total: .max)

    /// The limits for etcd's `--max-txn-ops`; the total leaves room for two full branches.
    public init(perList: Int) {
        self.init(perList: perList, total: max(KeyspaceLimits.operationsTotalMin, 2 * perList))
    }

    private init(perList: Int, total: Int) {
        self.perList = perList
        self.total = total
    }

    /// Whether the request is well formed and within these limits; write conflicts are not checked.
    public func admits(_ request: TxnRequest) -> Bool {
        (try? Keyspace.checkOperations(of: request, within: self)) != nil
    }
}
