internal import Dispatch
internal import Synchronization

/// Runs file system calls on threads outside Swift's cooperative pool.
enum BlockingIO {
    /// Serial queues, because only they get threads in addition to the pool's.
    private static let queues = (0..<8).map { DispatchQueue(label: "object-store-\($0)") }
    private static let turn = Atomic<UInt>(0)

    static func run<Value: Sendable>(
        _ body: @escaping @Sendable () throws(ObjectStoreError) -> Value
    ) async throws(ObjectStoreError) -> Value {
        guard !Task.isCancelled else { throw .cancelled }
        let index = turn.wrappingAdd(1, ordering: .relaxed).oldValue % UInt(queues.count)
        let result: Result<Value, ObjectStoreError> = await withCheckedContinuation { caller in
            queues[Int(index)].async { caller.resume(returning: Result(catching: body)) }
        }
        return try result.get()
    }
}
