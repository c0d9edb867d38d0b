internal import MartletHost

/// What an irreversible operation would discard, and what could not be checked.
///
/// An operation builds its plan once. The dry run, the prompt and the action all use that value, so they
/// cannot disagree. See docs/design/administration.md.
public struct LossPlan: Sendable, Equatable, Codable {
    /// A loss that the request does not imply, or a check that did not finish.
    public struct Risk: Sendable, Equatable, Codable {
        public enum Kind: String, Sendable, Codable, CaseIterable {
            case loss, unknown
        }

        public let kind: Kind

        /// The word that accepts it, such as `tiered-records`; scripts depend on it.
        public let name: String

        /// A sentence that says what is lost, or what could not be checked and why.
        public let description: String

        /// How to avoid it.
        public let fix: String

        public var isAccepted = false

        private enum CodingKeys: String, CodingKey {
            case kind, name, description, fix
            case isAccepted = "accepted"
        }
    }

    /// The risk of a setting that deletes stored records or offsets.
    public static let retentionRisk = "retention"

    /// The risk of removing a rule that rejects requests, by leaving it out.
    public static let accessRisk = "wider-access"

    /// The risk that logins and grants return after they were removed.
    public static let oldAccessRisk = "old-access"

    /// The risk of data outside the regions that it is pinned to.
    public static let regionRisk = "region-rules"

    /// The operation as a verb phrase, such as "delete topic orders".
    public let action: String

    /// Sentences about what the request itself asks to discard, which need no further consent.
    public var effects: [String]

    public private(set) var risks: [Risk]

    public init(_ action: String, effects: [String] = [], risks: [Risk] = []) {
        self.action = action
        self.effects = effects
        self.risks = risks
    }

    /// The effects and the descriptions of the risks.
    public var sentences: [String] { effects + risks.map(\.description) }

    /// Whether nothing is discarded, so that there is nothing to confirm.
    public var isEmpty: Bool { effects.isEmpty && risks.isEmpty }

    /// The risks that forbid the operation.
    public var unaccepted: [Risk] { risks.filter { !$0.isAccepted } }

    /// The names that a user must give for the operation to proceed, sorted and without duplicates.
    public var namesToAccept: [String] { Set(unaccepted.map(\.name)).sorted() }

    /// What the unaccepted risks are, for an error message.
    public var refusalCause: String { unaccepted.map(\.description).joined(separator: "; ") }

    /// How to avoid the unaccepted risks, for an error message.
    public var refusalFix: String { Set(unaccepted.map(\.fix)).sorted().joined(separator: "; ") }

    public mutating func add(_ kind: Risk.Kind, _ name: String, _ description: String, fix: String)
    {
        risks.append(Risk(kind: kind, name: name, description: description, fix: fix))
    }

    /// Lists distinct names for a sentence, as in "a, b and 5 more".
    public static func excerpt(of names: [String]) -> String {
        Set(names).sorted().abridged()
    }

    /// Accepts the risks with these names; a name without such a risk has no effect.
    public mutating func accept(_ names: [String]) {
        for index in risks.indices where names.contains(risks[index].name) {
            risks[index].isAccepted = true
        }
    }
}
