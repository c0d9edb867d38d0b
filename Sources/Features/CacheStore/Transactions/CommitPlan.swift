internal import MartletBytes
internal import MartletRESPWire

/// The size of one transaction of a backing keyspace.
public struct CommitLimits: Sendable {
    /// What a revision takes in a keyspace beyond its key and value, with a lease.
    public static let revisionBytes = 320

    private let keys: Int

    /// Also the limit of a key with its value.
    let bytes: Int

    public init(keys: Int, bytes: Int) {
        self.keys = keys
        self.bytes = bytes
    }

    /// Whether requests of this size are sure to fit, although each key is also in a comparison.
    public func allows(keys keyCount: Int, requestBytes: Int) -> Bool {
        keyCount <= keys && 2 * requestBytes <= bytes
    }

    func allows(_ operations: [Operation]) -> Bool {
        let byteCount = operations.reduce(0) { $0 + $1.request.byteCount }
        return byteCount <= bytes
            && allows(keys: Set(operations.compactMap(\.key)).count, requestBytes: byteCount)
    }
}

/// Divides a unit's backed operations among as few commits as possible (docs/design/cache.md).
///
/// One owner commits all operations of a keyspace *jointly* if they fit. That needs a unit that writes
/// several keys; otherwise only those of a write-through prefix are joined.
struct CommitPlan {
    /// Its first `guardCount` operations check that no etcd client has changed what was read.
    private(set) var commits = Exchange()
    private(set) var guardCount = 0
    private let context: any CoordinatorContext

    /// Nil unless all writes are committed before the reply.
    private let largeLimits: CommitLimits?

    /// Takes all operations of a unit; without `mayJoin`, each may have a commit of its own.
    init(
        _ operations: [Operation],
        guards: [Operation],
        mayJoin: Bool,
        in context: any CoordinatorContext
    ) {
        self.context = context
        let first = operations.first(where: \.isWrite)?.key
        let writesSeveralKeys = operations.contains { $0.isWrite && $0.key != first }
        largeLimits = writesSeveralKeys ? context.largeCommitLimits : nil
        let backed = operations.filter { scope(of: $0) != nil }
        if backed.contains(where: \.isWrite), !guards.isEmpty {
            let relevant = guards.filter { scope(of: $0) == scope(of: backed[0]) }
            let guarded = divide(relevant + backed, mayJoin: mayJoin)
            // A guard can stop only the unit that it is in.
            if guarded.parts.count == 1, !guarded.parts[0].isDivisible {
                (commits, guardCount) = (guarded, relevant.count)
                return
            }
        }
        commits = divide(backed, mayJoin: mayJoin)
    }

    var isJoint: Bool { commits.parts.contains { $0.action == .executeJointly } }

    /// The writes that are committed at another site than their own.
    var foreignWrites: [Operation] {
        commits.parts.flatMap { part in
            operations(of: part).filter { $0.isWrite && context.site(of: $0) != part.site }
        }
    }

    /// What must succeed before the first commit.
    ///
    /// A joint commit reads its keys from the keyspace, so their owners flush them. Several commits cannot
    /// be undone, so their values and the room in their keyspaces are checked.
    func preparation() throws(CommandError) -> Exchange {
        guard largeLimits != nil else { return Exchange() }
        let writing = commits.parts.filter { operations(of: $0).contains(where: \.isWrite) }
        var concerned = writing.filter { $0.action == .executeJointly }.flatMap(operations)
            .compactMap(\.key).filter(context.isWriteBack)
        var growth: [Int?: Int] = [:]
        if writing.count > 1 || writing.contains(where: \.isDivisible) {
            growth = try growthOfKeyspaces()
            concerned += writing.compactMap { operations(of: $0).first(where: \.isWrite)?.key }
        }
        let requests = concerned.map { Operation(.exists, $0) }
        var exchange = Exchange(requests, as: .prepare, site: context.site)
        for (index, part) in exchange.parts.enumerated() {
            exchange.parts[index].growthBytes = growth[part.site.prefix.map(scope)] ?? 0
        }
        return exchange
    }

    /// By scope, about what the writes add if each key is stored once.
    private func growthOfKeyspaces() throws(CommandError) -> [Int?: Int] {
        var (growth, counted) = ([Int?: Int](), Set<CacheKey>())
        let limit = context.commitLimits.bytes
        for operation in commits.operations.reversed() where operation.isWrite {
            guard let key = operation.key, let valueBytes = operation.storedBytes else { continue }
            let byteCount = key.bytes.count + valueBytes
            guard byteCount <= limit else { throw .valueTooLarge(limit: limit) }
            guard counted.insert(key).inserted else { continue }
            growth[scope(of: operation), default: 0] += byteCount + CommitLimits.revisionBytes
        }
        return growth
    }

    private func divide(_ backed: [Operation], mayJoin: Bool) -> Exchange {
        let groups = mayJoin ? Dictionary(grouping: backed, by: scope) : [:]
        let executors = groups.compactMapValues { canJoin($0) ? context.site(of: $0[0]) : nil }
        var exchange = Exchange(backed, as: .execute) {
            executors[scope(of: $0)] ?? context.site(of: $0)
        }
        exchange.commitsAtOnce = largeLimits != nil
        for (index, part) in exchange.parts.enumerated() {
            if executors.values.contains(part.site) {
                exchange.parts[index].action = .executeJointly
            } else {
                exchange.parts[index].isDivisible =
                    !mayJoin || !context.commitLimits.allows(part.pending.map { backed[$0] })
            }
        }
        return exchange
    }

    private func canJoin(_ group: [Operation]) -> Bool {
        guard let key = group.first(where: \.isWrite)?.key else { return false }
        return largeLimits?.allows(group)
            ?? (!context.isWriteBack(key) && context.commitLimits.allows(group))
    }

    /// The same for the operations that may share a commit; nil for a volatile one.
    private func scope(of operation: Operation) -> Int? {
        context.site(of: operation).prefix.map(scope)
    }

    private func scope(ofPrefix prefix: Int) -> Int {
        largeLimits == nil ? prefix : context.firstPrefix(inKeyspaceOf: prefix)
    }

    private func operations(of part: Exchange.Part) -> [Operation] {
        part.pending.map { commits.operations[$0] }
    }
}

extension Operation {
    /// The least size of the value that a write leaves; nil if it deletes its key.
    fileprivate var storedBytes: Int? {
        switch command {
        case .del, .unlink, .getdel, .delifeq: nil
        case .set, .setnx, .getset, .append: request[2].count
        case .setex, .psetex, .setrange: request[3].count
        // The type and the expiry precede the value.
        case .importkey: request[2].isEmpty ? nil : request[2].count - 9
        default: 0
        }
    }
}
