/// Fails as an operation would, including the controller's refusals, and commits nothing.
public struct DryRun<Operation: AdminOperation>: AdminOperation {
    private let operation: Operation

    public init(_ operation: Operation) { self.operation = operation }

    public var action: String { operation.action }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let plan = try operation.plan(in: context)
        if let record = plan.record { try context.preview(record) }
        return Plan(plan.record, plan.subject) { _, _ in }.dryRun(true)
    }
}

extension DryRun: TopicOperation where Operation: TopicOperation {}
