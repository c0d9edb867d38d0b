/// The result of evaluating a flag.
public struct FlagEvaluation: Sendable, Equatable {
    /// Why a flag has its value, with OpenFeature's names as raw values.
    public enum Reason: String, Sendable, CaseIterable {
        /// The flag has no targeting, so it has its default variant.
        case `static` = "STATIC"

        /// The targeting selected no variant, or the flag has no default variant.
        case `default` = "DEFAULT"

        /// The targeting selected the variant.
        case targetingMatch = "TARGETING_MATCH"

        /// The flag is disabled, and has no value.
        case disabled = "DISABLED"

        /// The set has no such flag.
        case notFound = "FLAG_NOT_FOUND"

        /// The targeting failed; see ``FlagEvaluation/errorMessage``.
        case error = "ERROR"
    }

    /// The flag's key.
    public let key: String

    /// Why the flag has this value.
    public let reason: Reason

    /// The name of the selected variant, or nil if the application's own default applies.
    public internal(set) var variant: String?

    /// The value of the selected variant, or nil if the application's own default applies.
    public internal(set) var value: FlagValue?

    /// What went wrong, if the reason is ``Reason/notFound`` or ``Reason/error``.
    public internal(set) var errorMessage: String?

    /// The metadata of the set, overridden by that of the flag.
    public internal(set) var metadata: [String: FlagValue] = [:]

    /// The result for a key that no definition has.
    package static func notFound(_ key: String) -> FlagEvaluation {
        FlagEvaluation(key: key, reason: .notFound, errorMessage: "there is no flag \(key.quoted)")
    }

    /// OFREP's form of a result or a failure.
    package var json: FlagValue {
        var fields: [String: FlagValue] = ["key": .string(key), "metadata": .object(metadata)]
        if let errorMessage {
            fields["errorCode"] = reason == .notFound ? "FLAG_NOT_FOUND" : "GENERAL"
            fields["errorDetails"] = .string(errorMessage)
        } else {
            fields["reason"] = .string(reason.rawValue)
            // OFREP makes the field optional, but OpenFeature's Python provider fails without it.
            fields["variant"] = .string(variant ?? "")
            fields["value"] = value
        }
        return .object(fields)
    }
}
