public import MartletController

/// An administrative request with one implementation, whichever protocol carries it.
public protocol AdminOperation: Sendable {
    associatedtype Output: Sendable

    /// The operation's name in the audit log, unless the protocol has its own.
    var action: String { get }

    /// How recent the metadata must be; `current` by default.
    var freshness: MetadataFreshness { get }

    /// Authorizes and validates the request, and changes nothing; it may be called more than once.
    ///
    /// Authorization comes first, so that an error does not reveal what exists. Every list must be
    /// bounded here, because the control log's decoder has limits.
    func plan(in context: OperationContext) throws -> Plan<Output>
}

extension AdminOperation {
    public var freshness: MetadataFreshness { .current }
}

/// What a caller inside the node waits for before its operation is planned.
public enum MetadataFreshness: Sendable {
    /// A linearizable read.
    case current

    /// The same, except that a node without a quorum answers from its own metadata.
    case currentIfAvailable

    /// Nothing that an outage could delay, for the reports that describe one.
    case local
}

/// What an operation has decided: the record to commit, its audit text, and how to build the result.
public struct Plan<Output> {
    /// Nil for a read, or for a change that is already in effect.
    var record: ClusterRecord?
    var conditions: [MetadataCondition] = []
    var cacheCondition: CacheCondition?
    var isDryRun = false
    var subject: String
    let details: [String]

    /// Replaces `details` for a change whose effect is known only once it is applied.
    var finalDetails: ((Output) -> [String])?
    let output: (MetadataImage, MetadataDelta) throws -> Output

    /// A change; `output` gets the metadata after it.
    public init(
        _ record: ClusterRecord?,
        _ subject: String,
        _ details: [String] = [],
        output: @escaping (MetadataImage, MetadataDelta) throws -> Output
    ) {
        self.record = record
        self.subject = subject
        self.details = details
        self.output = output
    }

    /// A result without a change.
    public init(_ output: Output) { self.init(nil, "") { _, _ in output } }

    /// The same plan, which passes all checks but is not proposed if `isDryRun`.
    public func dryRun(_ isDryRun: Bool) -> Plan {
        var plan = self
        plan.isDryRun = isDryRun
        return plan
    }
}

extension Plan where Output == Void {
    /// A change of settings or placement that has no result; nil changes nothing.
    public init(committing record: ClusterRecord?) {
        let text = record?.auditText
        self.init(record, text?.subject ?? "", text?.details ?? []) { _, _ in }
    }
}
