public import MartletGroups
internal import MartletNodeRuntime

/// The closures that wait for one component's proposals and reads.
public final class WaiterTable {
    private let client: UInt32
    private var completions = ReplyTable<(CompletionResult) -> Void>()

    /// `client` must differ from the `Waiter.client` of every other component on the shard.
    public init(client: UInt32) { self.client = client }

    public func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
        Waiter(client: client, request: completions.add(completion))
    }

    /// Ignores the completions of other components.
    public func complete(_ completion: Completion) {
        guard completion.waiter.client == client else { return }
        completions.take(completion.waiter.request)?(completion.result)
    }
}
