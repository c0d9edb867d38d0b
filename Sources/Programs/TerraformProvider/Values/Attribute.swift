import MartletResources

/// One attribute of the provider's or a resource's schema.
typealias Attribute = ResourceField

extension Attribute {
    /// Null unless it is `defaulted`.
    var defaultValue: Value {
        if case .defaulted(let json) = presence, let value = try? Value(json: json) {
            value
        } else {
            .null
        }
    }

    /// Checks what Terraform's types leave open: the range of a number, the words of a choice, and nulls in a collection.
    func validate(_ value: Value) throws(Problem) {
        guard !value.elements.contains(.null) else {
            throw Problem("Invalid \(name)", "\(name) must not contain null.", attribute: name)
        }
        if case .choice(let words) = kind, value.string.map(words.contains) == false {
            throw Problem(
                "Invalid \(name)",
                "Expected one of \(words.joined(separator: ", ")).",
                attribute: name
            )
        }
        guard case .integer(let range, _) = kind, value != .null, value != .unknown,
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
            case .string, .choice: #""string""#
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
