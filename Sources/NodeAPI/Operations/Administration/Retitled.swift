/// An operation whose caller has a better name for its subject in the audit log.
public struct Retitled<Operation: AdminOperation>: AdminOperation {
    private let operation: Operation
    private let subject: String

    public init(_ operation: Operation, as subject: String) {
        self.operation = operation
        self.subject = subject
    }

    public var action: String { operation.action }
    public var freshness: MetadataFreshness { operation.freshness }

    public func plan(in context: OperationContext) throws -> Plan<Operation.Output> {
        var plan: Plan<Operation.Output> = try operation.plan(in: context)
        plan.subject = subject
        return plan
    }
}
