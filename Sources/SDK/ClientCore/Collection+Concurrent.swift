extension Collection where Element: Sendable {
    /// Transforms up to `limit` elements at once, and returns the results in order.
    ///
    /// The first error cancels the other transformations.
    public func concurrentMap<Value: Sendable>(
        limit: Int,
        _ transform: @escaping @Sendable (Element) async throws -> Value
    ) async throws -> [Value] {
        try await withThrowingTaskGroup(of: (Int, Value).self) { group in
            var results = [Value?](repeating: nil, count: count)
            for (index, element) in enumerated() {
                if index >= limit, let (done, value) = try await group.next() {
                    results[done] = value
                }
                try Task.checkCancellation()
                group.addTask {
                    let value = try await transform(element)
                    return (index, value)
                }
            }
            while let (done, value) = try await group.next() { results[done] = value }
            return results.compactMap(\.self)
        }
    }
}
