public import MartletController
internal import MartletGroups
internal import MartletNodeRuntime

/// An operation that takes effect only if the metadata still meets some conditions.
public struct Conditional<Operation: AdminOperation>: AdminOperation {
    private let operation: Operation
    private let conditions: [MetadataCondition]

    public init(_ operation: Operation, if conditions: [MetadataCondition]) {
        self.operation = operation
        self.conditions = conditions
    }

    public var action: String { operation.action }

    public func plan(in context: OperationContext) throws -> Plan<Operation.Output> {
        var plan = try operation.plan(in: context)
        guard conditions.allSatisfy(context.image.meets) else {
            throw OperationError(.conditionFailed)
        }
        plan.conditions += conditions
        return plan
    }
}

extension Conditional: TopicOperation where Operation: TopicOperation {}
