internal import MartletEnvironment

/// The concurrent requests of one transfer or deletion, whose results are taken in order.
struct InflightParts<Value: Sendable> {
    private var tasks: [Task<Result<Value, ObjectStoreError>, Never>] = []

    private let limit: Int

    init(limit: Int = ObjectLimits.maxInflightParts) { self.limit = limit }

    var isFull: Bool { tasks.count >= limit }

    mutating func start(_ request: @escaping @Sendable () async throws(ObjectStoreError) -> Value) {
        tasks.append(
            Runtime.task {
                do throws(ObjectStoreError) {
                    return .success(try await request())
                } catch {
                    return .failure(error)
                }
            }
        )
    }

    /// Waits for the oldest request; returns nil if none is in flight.
    mutating func next() async throws(ObjectStoreError) -> Value? {
        guard !tasks.isEmpty else { return nil }
        let task = tasks.removeFirst()
        let result = await withTaskCancellationHandler {
            await task.value
        } onCancel: {
            task.cancel()
        }
        guard !Task.isCancelled else { throw .cancelled }
        return try result.get()
    }

    /// Cancels all requests and waits until they have ended.
    mutating func cancel() async {
        for task in tasks { task.cancel() }
        for task in tasks { _ = await task.value }
        tasks = []
    }
}
