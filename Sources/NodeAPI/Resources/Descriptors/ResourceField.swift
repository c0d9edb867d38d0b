public import MartletModel

/// One field of a resource, or of the Terraform provider's own configuration.
public struct ResourceField: Sendable {
    public enum Kind: Sendable {
        case string, bool, stringList, stringSet, stringMap
        case choice([String])

        /// With `only`, the other numbers of the range are invalid too.
        case integer(ClosedRange<Int64>, only: [Int64]? = nil)
    }

    /// What Terraform makes of an omitted field; a manifest leaves any optional one unmanaged.
    public enum Presence: Sendable, Equatable {
        case required

        /// Null.
        case optional
        case defaulted(JSONValue)

        /// The cluster chooses it for a new resource, and an existing one keeps it.
        case unmanaged

        /// It cannot be configured.
        case computed
    }

    /// The field's option on the command line; by default it has the field's name and summary.
    public struct Flag: Sendable {
        public enum Syntax: Sendable {
            /// A list has commas, and a Boolean is only ever turned on.
            case plain

            /// Also `--no-NAME`.
            case negatable

            /// Such as `30s`, for milliseconds.
            case duration
            case repeatedNames, repeatedUsers

            /// Repeatable, for names that may contain commas.
            case repeated

            /// The file that has the value, which other local users could read in an argument.
            case secretFile

            /// The command gives the field a syntax of its own.
            case custom
        }

        public var name: String?
        public var short: Character?
        public var alias: String?
        public var help: String?
        public var valueName: String?
        public var syntax: Syntax

        /// Whether `--unset` takes it.
        public var isClearable: Bool

        public init(
            name: String? = nil,
            short: Character? = nil,
            alias: String? = nil,
            help: String? = nil,
            valueName: String? = nil,
            syntax: Syntax = .plain,
            isClearable: Bool = false
        ) {
            (self.name, self.short, self.alias) = (name, short, alias)
            (self.help, self.valueName) = (help, valueName)
            (self.syntax, self.isClearable) = (syntax, isClearable)
        }
    }

    /// In snake case, as the admin API and Terraform spell it.
    public let name: String
    public let kind: Kind
    public let presence: Presence

    /// In Markdown.
    public let summary: String

    /// A value in YAML, for the error about a missing field.
    public let example: String

    /// Whether it identifies the resource, so that a change replaces that.
    public let isIdentity: Bool
    public let isSensitive: Bool

    /// Whether it stays out of plans and state.
    public let isWriteOnly: Bool

    /// The risk of omitting it while it has a value, which then restricts nothing.
    public let risk: String?
    public let flag: Flag

    /// `default` is the number that the cluster chooses, which is added to the summary and the flag's help.
    public init(
        _ name: String,
        _ kind: Kind,
        _ presence: Presence,
        _ summary: String,
        default usual: Int? = nil,
        example: String = "orders",
        isIdentity: Bool = false,
        isSensitive: Bool = false,
        isWriteOnly: Bool = false,
        risk: String? = nil,
        flag: Flag? = nil
    ) {
        self.name = name
        self.kind = kind
        self.presence = presence
        self.summary = summary + (usual.map { " Default: \($0)." } ?? "")
        self.example = example
        self.isIdentity = isIdentity
        self.isSensitive = isSensitive
        self.isWriteOnly = isWriteOnly
        self.risk = risk
        var flag = flag ?? Flag()
        if let usual {
            let duration = usual % 1_000 == 0 ? "\(usual / 1_000)s" : "\(usual)ms"
            let text = flag.syntax == .duration ? duration : "\(usual)"
            flag.help = "\(flag.help ?? summary) (default: \(text))"
        }
        self.flag = flag
    }

    /// The name in manifests and plans.
    public var kebabCaseName: String { name.split(separator: "_").joined(separator: "-") }

    public var flagName: String { flag.name ?? kebabCaseName }

    /// The name in Swift and in Kubernetes.
    public var camelCaseName: String {
        let words = name.split(separator: "_")
        return words.dropFirst().reduce(String(words[0])) {
            $0 + $1.prefix(1).uppercased() + $1.dropFirst()
        }
    }

    /// The value of its stored property in `owner`; nil if that is not set.
    func value(in owner: Any) -> JSONValue? {
        let label = camelCaseName
        guard
            let value = Mirror(reflecting: owner).children.first(where: { $0.label == label })?
                .value
        else { preconditionFailure("\(type(of: owner)) has no stored property for \(name)") }
        switch kind {
        case .string: return (value as? String).map { .string($0) }
        case .choice: return (value as? any RawRepresentable<String>).map { .string($0.rawValue) }
        case .bool: return (value as? Bool).map { .bool($0) }
        case .integer: return (value as? any BinaryInteger).map { .number($0.description) }
        case .stringList, .stringSet: return (value as? [String]).map { .strings($0) }
        case .stringMap: return (value as? [String: String]).map { .texts($0) }
        }
    }

    /// The value with which a change clears the field.
    public var emptyValue: JSONValue {
        switch kind {
        case .string, .choice: ""
        case .bool: false
        case .integer: 0
        case .stringList, .stringSet: []
        case .stringMap: [:]
        }
    }

    /// The JSON Schema of its values, for OpenAPI and the CRDs.
    public var schema: JSONValue {
        var schema: JSONValue =
            switch kind {
            case .string: ["type": "string"]
            case .choice(let words): ["type": "string", "enum": .strings(words)]
            case .bool: ["type": "boolean"]
            case .integer(_, let only?):
                ["type": "integer", "enum": .array(only.map { .integer($0) })]
            case .integer(let range, nil):
                [
                    "type": "integer", "minimum": .integer(range.lowerBound),
                    "maximum": .integer(range.upperBound),
                ]
            case .stringList, .stringSet: ["type": "array", "items": ["type": "string"]]
            case .stringMap: ["type": "object", "additionalProperties": ["type": "string"]]
            }
        schema.fill(from: ["description": .string(summary), "writeOnly": isWriteOnly ? true : nil])
        return schema
    }
}

extension ResourceField.Flag {
    static let regions = Self(
        help: "The only regions that may hold replicas.",
        valueName: "region,...",
        isClearable: true
    )
    static let leaderRegion = Self(
        help: "The region that should hold the leader.",
        valueName: "region",
        isClearable: true
    )
}

extension JSONValue {
    public static func strings(_ strings: [String]) -> JSONValue {
        .array(strings.map { .string($0) })
    }

    /// Adds the members of `other` that an object lacks, at any depth, after its own.
    ///
    /// A reference to another schema is complete.
    public mutating func fill(from other: JSONValue) {
        guard var all = members, self["$ref"] == nil else { return }
        for member in other.members ?? [] {
            if let index = all.firstIndex(where: { $0.key == member.key }) {
                all[index].value.fill(from: member.value)
            } else {
                all.append(member)
            }
        }
        self = .object(all)
    }
}
