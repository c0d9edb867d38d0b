internal import MartletAdministration

/// Authorizes and validates an operation on tenants, users or ACLs, and does not commit it.
struct DryRun<Operation: AdminOperation>: AdminOperation {
    private let operation: Operation

    init(_ operation: Operation) { self.operation = operation }

    var action: String { operation.action }

    func plan(in context: OperationContext) throws -> Plan<Void> {
        _ = try operation.plan(in: context)
        return Plan(())
    }
}
