/// The rule that a new version of a subject must satisfy, with Confluent's names as raw values.
public enum CompatibilityLevel: String, Codable, Sendable, CaseIterable {
    case none = "NONE"
    case backward = "BACKWARD"
    case backwardTransitive = "BACKWARD_TRANSITIVE"
    case forward = "FORWARD"
    case forwardTransitive = "FORWARD_TRANSITIVE"
    case full = "FULL"
    case fullTransitive = "FULL_TRANSITIVE"

    /// Whether the level compares with all earlier versions instead of only the latest.
    public var isTransitive: Bool {
        self == .backwardTransitive || self == .forwardTransitive || self == .fullTransitive
    }

    /// Checks a new schema against earlier versions, oldest first, and returns nil if it is compatible.
    ///
    /// Like Confluent's registry, it starts with the latest version and stops at the first conflict.
    public func check(_ schema: Schema, against previous: [Schema]) -> CompatibilityConflict? {
        guard self != .none else { return nil }
        let readsOldData = self != .forward && self != .forwardTransitive
        let isReadByOldSchemas = self != .backward && self != .backwardTransitive
        for index in previous.indices.reversed().prefix(isTransitive ? previous.count : 1) {
            let old = previous[index]
            var reasons: [Incompatibility] = []
            if isReadByOldSchemas {
                reasons += old.incompatibilities(reading: schema, readerIsNew: false)
            }
            if readsOldData { reasons += schema.incompatibilities(reading: old) }
            if !reasons.isEmpty { return CompatibilityConflict(index: index, reasons: reasons) }
        }
        return nil
    }
}

/// An earlier version with which a new schema is incompatible.
public struct CompatibilityConflict: Sendable, Equatable {
    /// The position of that version in the list passed to `CompatibilityLevel.check`.
    public let index: Int

    /// At least one reason.
    public let reasons: [Incompatibility]
}

/// One reason why a schema cannot read data written with another.
public struct Incompatibility: Sendable, Equatable, CustomStringConvertible {
    /// Confluent's `errorType`, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    public let type: String

    /// A sentence that says what changed and at which path.
    public let message: String

    /// The entry for the `messages` array of Confluent's API.
    public var description: String { "{errorType:'\(type)', description:'\(message)'}" }
}
