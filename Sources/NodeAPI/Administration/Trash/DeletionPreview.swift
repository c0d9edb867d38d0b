internal import MartletController

/// Checks a deletion without making it, and returns for how many milliseconds it could be undone.
public struct DeletionPreview<Deletion: AdminOperation>: AdminOperation {
    private let deletion: Deletion

    public init(_ deletion: Deletion) { self.deletion = deletion }

    public var action: String { deletion.action }

    public func plan(in context: OperationContext) throws -> Plan<Int64?> {
        if let record = try deletion.plan(in: context).record { try context.preview(record) }
        return Plan(context.image.trashRetention)
    }
}

extension DeletionPreview: TopicOperation where Deletion: TopicOperation {}
