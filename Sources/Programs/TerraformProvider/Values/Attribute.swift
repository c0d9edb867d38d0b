/// One attribute of the provider's or a resource's schema.
struct Attribute: Sendable {
    enum Kind: Sendable {
        case string, bool, stringList, stringSet, stringMap
        case integer(ClosedRange<Int64>)
    }

    /// What the attribute is if the configuration omits it.
    enum Presence: Sendable, Equatable {
        case required

        /// Null.
        case optional
        case defaulted(Value)

        /// The cluster chooses it for a new resource, and an existing one keeps it.
        case unmanaged

        /// It cannot be configured.
        case computed
    }

    let name: String
    let kind: Kind
    let presence: Presence

    /// In Markdown.
    let summary: String

    /// Whether it identifies the resource, so that a change replaces that.
    var isIdentity = false
    var isSensitive = false

    /// Whether it stays out of plans and state.
    var isWriteOnly = false

    /// The risk of omitting it while it has a value, which then restricts nothing.
    var risk: String?

    init(
        _ name: String,
        _ kind: Kind,
        _ presence: Presence,
        _ summary: String,
        isIdentity: Bool = false,
        isSensitive: Bool = false,
        isWriteOnly: Bool = false,
        risk: String? = nil
    ) {
        self.name = name
        self.kind = kind
        self.presence = presence
        self.summary = summary
        self.isIdentity = isIdentity
        self.isSensitive = isSensitive
        self.isWriteOnly = isWriteOnly
        self.risk = risk
    }

    /// Checks what Terraform's types leave open: the range of a number, and nulls in a collection.
    func validate(_ value: Value) throws(Problem) {
        guard !value.elements.contains(.null) else {
            throw Problem("Invalid \(name)", "\(name) must not contain null.", attribute: name)
        }
        guard case .integer(let range) = kind, value != .null, value != .unknown,
            value.integer.map(range.contains) != true
        else { return }
        throw Problem(
            "Invalid \(name)",
            "\(name) must be a whole number from \(range.lowerBound) to \(range.upperBound).",
            attribute: name
        )
    }

    fileprivate var message: SchemaAttribute {
        let type =
            switch kind {
            case .string: #""string""#
            case .bool: #""bool""#
            case .integer: #""number""#
            case .stringList: #"["list","string"]"#
            case .stringSet: #"["set","string"]"#
            case .stringMap: #"["map","string"]"#
            }
        return SchemaAttribute(
            name: name,
            type: type,
            description: summary + (isIdentity ? " A change replaces the resource." : ""),
            isRequired: presence == .required,
            isOptional: presence != .required && presence != .computed,
            isComputed: presence != .required && presence != .optional,
            isSensitive: isSensitive,
            descriptionKind: Schema.markdown,
            isWriteOnly: isWriteOnly
        )
    }
}

extension Schema {
    /// The version of every resource's state.
    static let stateVersion: Int64 = 0
    fileprivate static let markdown: Int64 = 1

    init(_ summary: String, _ attributes: [Attribute]) {
        let block = SchemaBlock(
            attributes: attributes.map(\.message),
            description: summary,
            descriptionKind: Self.markdown
        )
        self.init(version: Self.stateVersion, block: block)
    }
}

extension AttributePath {
    init(_ name: String) { self.init(steps: [AttributePathStep(attributeName: name)]) }
}
