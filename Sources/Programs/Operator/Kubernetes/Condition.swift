public import FoundationEssentials

/// A status condition, in the form that `kubectl wait` reads.
public struct Condition: Codable, Sendable, Equatable {
    /// Longer messages are truncated, because some quote the user's input.
    public static let messageLengthMax = 1_024

    public var type: String
    public var status: String
    public var reason: String
    public var message: String
    public var observedGeneration: Int64?
    public var lastTransitionTime: Date

    public var isTrue: Bool { status == "True" }
}

extension [Condition] {
    public subscript(type: String) -> Condition? { first { $0.type == type } }

    /// Sets a condition; its transition time changes only with its status.
    public mutating func set(
        _ type: String,
        _ isTrue: Bool,
        reason: String,
        message: String,
        generation: Int64?,
        now: Date
    ) {
        let old = self[type]
        let new = Condition(
            type: type,
            status: isTrue ? "True" : "False",
            reason: reason,
            message: String(message.prefix(Condition.messageLengthMax)),
            observedGeneration: generation,
            lastTransitionTime: (old?.isTrue == isTrue ? old?.lastTransitionTime : nil) ?? now
        )
        if let index = firstIndex(where: { $0.type == type }) {
            self[index] = new
        } else {
            append(new)
        }
    }
}
