extension AsyncStream where Element: Sendable {
    /// The first element that satisfies `condition`; nil after `limit`, cancellation or the stream's end.
    func first(
        within limit: Duration,
        where condition: @escaping @Sendable (Element) -> Bool
    ) async -> Element? {
        await withTaskGroup(of: Element?.self) { tasks in
            tasks.addTask {
                for await element in self where condition(element) { return element }
                return nil
            }
            tasks.addTask {
                try? await Task.sleep(for: limit)
                return nil
            }
            let first = await tasks.next() ?? nil
            tasks.cancelAll()
            return first
        }
    }
}
