internal import MartletEnvironment

extension AsyncStream where Element: Sendable {
    /// The first element that satisfies `condition`; nil after `limit`, cancellation or the stream's end.
    func first(
        within limit: Duration,
        where condition: @escaping @Sendable (Element) -> Bool
    ) async -> Element? {
        let found = try? await Runtime.withTimeout(limit) { await first(where: condition) }
        return found ?? nil
    }
}
