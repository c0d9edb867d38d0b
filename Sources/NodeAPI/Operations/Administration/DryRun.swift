/// Fails as an operation would, including the controller's refusals, and commits nothing.
public struct DryRun<Operation: AdminOperation>: AdminOperation {
    private let operation: Operation
    private let changedPrefixes: [String]

    /// The cache's `changedPrefixes` are set or removed before the operation, so their rules do not count.
    public init(_ operation: Operation, after changedPrefixes: [String] = []) {
        self.operation = operation
        self.changedPrefixes = changedPrefixes
    }

    public var action: String { operation.action }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let plan = try operation.plan(in: context)
        if let record = plan.record { try context.preview(record) }
        var preview = Plan<Void>(plan.record, plan.subject) { _, _ in }.dryRun(true)
        if case .unused(let keyspace, let tenant, _)? = plan.cacheCondition {
            preview.cacheCondition = .unused(
                keyspace: keyspace,
                of: tenant,
                ignoring: changedPrefixes
            )
        }
        return preview
    }
}

extension DryRun: TopicOperation where Operation: TopicOperation {}
