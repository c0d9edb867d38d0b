import MartletModel
import MartletResources

extension DeclaredResource {
    /// The resource with the known values of a configuration, a plan or a state.
    ///
    /// An update keeps a field that is nil, so for one, a null that can be cleared becomes an empty value.
    init(_ object: Object, isUpdate: Bool = false) throws {
        var values: [String: JSONValue] = [:]
        for field in Self.fields {
            let clears = isUpdate && field.presence == .optional && field.flag.isClearable
            values[field.name] =
                object[field.name].json ?? (clears ? field.emptyValue : field.placeholder)
        }
        try self.init(values: values)
    }

    /// The attributes that do not identify the resource.
    func state() throws -> Object {
        var state: Object = [:]
        for field in Self.mutableFields {
            let value = try self[field].map(Value.init(json:)) ?? field.defaultValue
            state[field.name] =
                if case .stringSet = field.kind { Value(set: value.strings) } else { value }
        }
        return state
    }
}

extension Attribute {
    /// Stands for a value that is null or not known yet.
    fileprivate var placeholder: JSONValue? {
        guard presence == .required else { return defaultValue.json }
        if case .choice(let words) = kind { return .string(words[0]) }
        return .string("")
    }
}
