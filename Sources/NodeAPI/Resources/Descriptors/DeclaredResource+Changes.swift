internal import MartletController
public import MartletModel

extension DeclaredResource {
    /// The fields that are set and differ from those of `current`, which is nil for a new resource.
    func changes(since current: Self?) -> [Change.Field] {
        Self.mutableFields.flatMap { changes(of: $0, since: current) }
    }

    /// The values of those fields, by their names.
    public func changedValues(since current: Self) -> [String: JSONValue] {
        Self.mutableFields.filter { !changes(of: $0, since: current).isEmpty }
            .reduce(into: [:]) { $0[$1.name] = self[$1] }
    }

    private func changes(of field: ResourceField, since current: Self?) -> [Change.Field] {
        guard let new = self[field] else { return [] }
        let name = field.kebabCaseName
        var old = current?[field]
        switch field.kind {
        case .stringList, .stringSet:
            let strings = { (list: JSONValue?) in list?.elements?.compactMap(\.string) }
            return Change.Field.list(name, strings(old), strings(new))
        case .stringMap:
            let strings = { (map: JSONValue?) in map?.fields.compactMapValues(\.string) }
            return Change.Field.entries(strings(old), strings(new))
        // The cluster stores an empty text and a flag that is off as no value.
        case .string, .bool: if current != nil { old = old ?? field.emptyValue }
        case .choice, .integer: break
        }
        return new == old
            ? [] : [Change.Field(name: name, from: old?.scalarText, to: new.scalarText)]
    }
}

extension Change.Field {
    /// Empty if the list is not managed or has the same items, in any order.
    static func list(_ name: String, _ old: [String]?, _ new: [String]?) -> [Self] {
        guard let new, Set(new.map(ExactName.init)) != Set((old ?? []).map(ExactName.init)) else {
            return []
        }
        let text = { (list: [String]) in list.isEmpty ? nil : list.sorted().joined(separator: ", ")
        }
        return [Self(name: name, from: old.flatMap(text), to: text(new))]
    }

    /// The fields for the entries of a map that change.
    static func entries<Value: Equatable>(
        _ old: [String: Value]?,
        _ new: [String: Value]?
    ) -> [Self] {
        (new?.changes(since: old) ?? [:]).sorted { $0.key < $1.key }.map { name, value in
            Self(name: name, from: old?[name].map { "\($0)" }, to: value.map { "\($0)" })
        }
    }
}

extension Dictionary where Value: Equatable {
    /// The entries that differ from `old`, with nil for those that only `old` has.
    public func changes(since old: Self?) -> [Key: Value?] {
        let removed: [Key: Value?] = (old ?? [:]).filter { self[$0.key] == nil }.mapValues { _ in
            nil
        }
        return removed.merging(filter { old?[$0.key] != $0.value }.mapValues(Optional.some)) { $1 }
    }
}
