internal import MartletModel

#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// An index of a JSON Schema and its referenced documents, which resolves `$ref` without any I/O.
struct JSONDocuments {
    /// A value inside a document; location 0 is the root schema.
    struct Location {
        let value: JSONValue
        let parent: Int?
        let key: String

        /// The URI against which references are resolved here.
        var base: String

        /// Whether the document declares draft 2019-09 or 2020-12.
        let isModern: Bool

        /// The members or elements that can be schemas, by key or index.
        var children: [String: Int] = [:]
    }

    private static let defaultBase = "martlet://schemas/"

    private(set) var locations: [Location] = []

    /// Documents, `$id`s and anchors by absolute URI, and documents also by reference name.
    private var resources: [String: Int] = [:]

    init(root: JSONValue, referenced: [(name: String, document: JSONValue)]) throws {
        try add(root, uri: Self.defaultBase)
        for (name, document) in referenced {
            let index = locations.count
            let uri = Self.resolve(name, against: locations[0].base)
            try add(document, uri: uri)
            resources[name] = resources[name] ?? index
        }
    }

    /// Returns the location that a `$ref` at `origin` refers to.
    func target(of reference: String, from origin: Int) -> Int? {
        let (address, fragment) = Self.split(reference)
        let uri = Self.resolve(address, against: locations[origin].base)
        guard var index = resources[uri] ?? resources[address] else { return nil }
        let pointer = String(percentDecoding: fragment) ?? fragment
        guard pointer.isEmpty || pointer.hasPrefix("/") else {
            return resources["\(locations[index].base)#\(pointer)"]
        }
        for token in pointer.split(separator: "/", omittingEmptySubsequences: false).dropFirst() {
            let key = String(token.replacing("~1", with: "/").replacing("~0", with: "~"))
            let children = locations[index].children
            // Confluent's registry treats the old and the new keyword for definitions as one.
            let synonym = ["$defs": "definitions", "definitions": "$defs"][key]
            guard let child = children[key] ?? synonym.flatMap({ children[$0] }) else { return nil }
            index = child
        }
        return index
    }

    /// The JSON pointer of a location, for messages.
    func path(of index: Int) -> String {
        let keys = sequence(first: index) { locations[$0].parent }.map { locations[$0].key }
        return keys.reversed().joined(separator: "/")
    }

    private mutating func add(_ document: JSONValue, uri: String) throws {
        let dialect = document["$schema"]?.string ?? ""
        let isModern = dialect.contains("/2019-09/") || dialect.contains("/2020-12/")
        let idKeyword = dialect.contains("/draft-04/") ? "id" : "$id"
        var index = locations.count
        resources[uri] = resources[uri] ?? index
        let key = index == 0 ? "#" : "\(uri)#"
        locations.append(
            .init(value: document, parent: nil, key: key, base: uri, isModern: isModern)
        )
        while index < locations.count {
            try register(index, idKeyword: idKeyword)
            let (value, base) = (locations[index].value, locations[index].base)
            let elements = value.elements?.enumerated().map { JSONValue.Member("\($0)", $1) }
            for child in value.members ?? elements ?? [] {
                switch child.value {
                case .null, .number, .string: continue
                case .bool, .array, .object: locations[index].children[child.key] = locations.count
                }
                locations.append(
                    .init(
                        value: child.value,
                        parent: index,
                        key: child.key,
                        base: base,
                        isModern: isModern
                    )
                )
            }
            index += 1
        }
    }

    private mutating func register(_ index: Int, idKeyword: String) throws {
        let value = locations[index].value
        var anchors = [value["$anchor"]?.string, value["$dynamicAnchor"]?.string]
        if let id = value[idKeyword]?.string {
            let (address, fragment) = Self.split(id)
            let uri = Self.resolve(address, against: locations[index].base)
            locations[index].base = uri
            resources[uri] = resources[uri] ?? index
            if !fragment.isEmpty { anchors.append(fragment) }
        }
        let base = locations[index].base
        guard base.utf8.count <= SchemaLimits.nameBytes else {
            throw SchemaError("URI \(base.quoted) is longer than \(SchemaLimits.nameBytes) bytes")
        }
        for case let anchor? in anchors where resources["\(base)#\(anchor)"] == nil {
            resources["\(base)#\(anchor)"] = index
        }
    }

    private static func split(_ uri: String) -> (address: String, fragment: String) {
        let parts = uri.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
        return (String(parts[0]), parts.count > 1 ? String(parts[1]) : "")
    }

    private static func resolve(_ address: String, against base: String) -> String {
        guard !address.isEmpty else { return base }
        guard address.utf8.count <= SchemaLimits.nameBytes else { return address }
        return URL(string: address, relativeTo: URL(string: base))?.absoluteString ?? address
    }
}
