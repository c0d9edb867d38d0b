public import MartletGroups

/// The closures that wait for one component's proposals and reads.
public final class WaiterTable {
    private let client: UInt32
    private var completions: [UInt64: (CompletionResult) -> Void] = [:]
    private var lastRequest: UInt64 = 0

    /// `client` must differ from the `Waiter.client` of every other component on the shard.
    public init(client: UInt32) { self.client = client }

    public func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
        lastRequest += 1
        completions[lastRequest] = completion
        return Waiter(client: client, request: lastRequest)
    }

    /// Ignores the completions of other components.
    public func complete(_ completion: Completion) {
        guard completion.waiter.client == client else { return }
        completions.removeValue(forKey: completion.waiter.request)?(completion.result)
    }
}
