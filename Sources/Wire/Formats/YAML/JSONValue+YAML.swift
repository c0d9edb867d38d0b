public import MartletModel

extension JSONValue {
    /// Converts YAML; `numbersAsText` is for a file without numeric fields, where `007` is a name.
    public init(_ node: YAMLNode, numbersAsText: Bool = false) {
        let convert = { (child: YAMLNode) in JSONValue(child, numbersAsText: numbersAsText) }
        switch node.content {
        case .null: self = .null
        case .sequence(let items): self = .array(items.map(convert))
        case .mapping(let entries):
            self = .object(entries.map { Member($0.key, convert($0.value)) })
        case .scalar(let text):
            let number = numbersAsText ? nil : node.number
            self = number.map(JSONValue.number) ?? node.boolean.map(JSONValue.bool) ?? .string(text)
        }
    }
}
