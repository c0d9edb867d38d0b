public import MartletJSON

extension JSONValue {
    /// Converts YAML, in which only scalars without quotes can be integers or booleans.
    public init(_ node: YAMLNode) {
        switch node.content {
        case .null: self = .null
        case .sequence(let items): self = .array(items.map { JSONValue($0) })
        case .mapping(let entries):
            self = .object(entries.map { Member($0.key, JSONValue($0.value)) })
        case .scalar(let text):
            let typed = Int64(text).map { JSONValue.integer($0) } ?? Bool(text).map(JSONValue.bool)
            self = (node.isPlain ? typed : nil) ?? .string(text)
        }
    }
}
