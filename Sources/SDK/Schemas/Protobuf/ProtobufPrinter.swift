internal import MartletModel

/// Writes a file as .proto text in the layout of Confluent's registry.
///
/// Normalization sorts imports, options, fields, constants and ranges, and uses the `map<K, V>` syntax.
/// Messages keep their order, because records identify them by index.
struct ProtobufPrinter {
    private typealias Field = ProtobufFile.Field
    private typealias Message = ProtobufFile.Message

    /// The types declared beside some fields, by simple and by full name, for maps and groups.
    private typealias Siblings = [String: Message]

    private static let maxFieldNumber = 536_870_911

    private let normalizes: Bool

    static func text(of file: ProtobufFile, normalized: Bool) -> String {
        ProtobufPrinter(normalizes: normalized).text(of: file)
    }

    private func text(of file: ProtobufFile) -> String {
        var text = ""
        if let syntax = file.syntax, !normalizes || syntax == "proto3" {
            text += "syntax = \"\(syntax)\";\n"
        }
        if !file.package.isEmpty { text += "package \(file.package);\n" }
        let imports = sorted(file.imports, by: \.path)
        let importLines = (imports.filter { !$0.isPublic } + imports.filter(\.isPublic)).map {
            "import \($0.isPublic ? "public " : "")\(ProtobufOption.literal(ByteSlice($0.path)));\n"
        }
        let sections = [
            importLines, statements(file.options),
            types(file.messages, file.enums, beside: file.extensions),
            extensions(file.extensions, siblings(file.messages)), file.services.map(service),
        ]
        for section in sections where !section.isEmpty { text += "\n" + section.joined() }
        return text
    }

    private func block(_ heading: String, _ sections: [[String]]) -> String {
        let body = sections.filter { !$0.isEmpty }.map { "\n" + $0.joined().indented }
        return "\(heading) {\(body.joined())}\n"
    }

    private func body(of message: Message, heading: String) -> String {
        let siblings = siblings(message.messages)
        let fields = sorted(message.fields, by: \.number)
        let members = Dictionary(grouping: fields, by: \.oneof)
        let plain = members[nil] ?? []
        let oneofs = fields.compactMap(\.oneof).uniqued().map { index in
            let oneof = message.oneofs[index]
            let lines = (members[index] ?? []).map { field($0, siblings) }
            return block("oneof \(oneof.name)", [statements(oneof.options), lines])
        }
        let ranges = sorted(message.extensionRanges, by: \.first).map {
            "extensions \(range($0, max: Self.maxFieldNumber))\(brackets($0.options));\n"
        }
        return block(
            heading,
            [
                reserved(message.reservedRanges, message.reservedNames, max: Self.maxFieldNumber),
                statements(message.options),
                plain.filter { $0.type != .group }.map { field($0, siblings) }, oneofs,
                plain.filter { $0.type == .group }.map { field($0, siblings) }, ranges,
                extensions(message.extensions, siblings),
                types(message.messages, message.enums, beside: fields + message.extensions),
            ]
        )
    }

    private func types(
        _ messages: [Message],
        _ enums: [ProtobufFile.Enum],
        beside fields: [Field]
    )
        -> [String]
    {
        let groups = Set(fields.filter { $0.type == .group }.map(\.typeName))
        let declared = messages.filter {
            !usesMapSyntax($0) && !groups.contains($0.name) && !groups.contains($0.fullName)
        }
        return declared.map { body(of: $0, heading: "message \($0.name)") } + enums.map(enumeration)
    }

    private func usesMapSyntax(_ message: Message) -> Bool {
        (normalizes ? message.isMapEntry : message.isGeneratedMapEntry) && message.fields.count == 2
    }

    private func siblings(_ messages: [Message]) -> Siblings {
        Dictionary(messages.flatMap { [($0.name, $0), ($0.fullName, $0)] }) { $1 }
    }

    private func field(_ field: Field, _ siblings: Siblings) -> String {
        var options = field.options
        if let value = field.defaultValue {
            // A descriptor holds the default of a string as it is, and that of bytes with escapes.
            let text = field.type == .bytes ? "\"\(value.text)\"" : value.text
            options.append(
                .init("default", field.type == .string ? ProtobufOption.literal(value) : text)
            )
        }
        if let name = field.jsonName,
            !normalizes || ByteSlice(name) != ByteSlice(Self.defaultJSONName(field.name))
        {
            options.append(.init("json_name", ProtobufOption.literal(ByteSlice(name))))
        }
        let label = field.label.map { "\($0) " } ?? ""
        let suffix = " = \(field.number)\(brackets(options))"
        if let type = siblings[field.typeName] {
            if field.type == .group {
                return body(of: type, heading: "\(label)group \(type.name)\(suffix)")
            }
            if usesMapSyntax(type) {
                let (key, value) = (type.fields[0].typeName, type.fields[1].typeName)
                return "map<\(key), \(value)> \(field.name)\(suffix);\n"
            }
        }
        return "\(label)\(field.typeName) \(field.name)\(suffix);\n"
    }

    static func defaultJSONName(_ name: String) -> String {
        let words = name.split(separator: "_", omittingEmptySubsequences: false)
        return words.prefix(1).joined()
            + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
    }

    private func extensions(_ fields: [Field], _ siblings: Siblings) -> [String] {
        let byExtendee = Dictionary(grouping: fields, by: \.extendee)
        return fields.compactMap(\.extendee).uniqued().map { extendee in
            let members = sorted(byExtendee[extendee] ?? [], by: \.number)
            return block("extend \(extendee)", [members.map { field($0, siblings) }])
        }
    }

    private func enumeration(_ type: ProtobufFile.Enum) -> String {
        let constants = sorted(sorted(type.constants, by: \.name), by: \.number)
        // proto3 requires the zero constant to come first, even if there are negative ones.
        let ordered =
            normalizes
            ? constants.filter { $0.number == 0 } + constants.filter { $0.number != 0 } : constants
        let lines =
            reserved(type.reservedRanges, type.reservedNames, max: Int(Int32.max))
            + statements(type.options)
            + ordered.map { "\($0.name) = \($0.number)\(brackets($0.options));\n" }
        return block("enum \(type.name)", [lines])
    }

    private func service(_ service: ProtobufFile.Service) -> String {
        let methods = service.methods.map { signature, options in
            let body = options.isEmpty ? "" : " {\n\(statements(options).joined().indented)}"
            return "rpc \(signature)\(body);\n"
        }
        return block("service \(service.name)", [statements(service.options), methods])
    }

    private func reserved(
        _ ranges: [ProtobufFile.NumberRange],
        _ names: [String],
        max: Int
    )
        -> [String]
    {
        let keyed = names.map { (name: ByteSlice($0), key: Self.sortKey(of: $0)) }
        let lists = [
            sorted(ranges, by: \.first).map { range($0, max: max) },
            sorted(keyed, by: \.key).map { ProtobufOption.literal($0.name) },
        ]
        let statements =
            normalizes
            ? lists.flatMap(\.self)
            : lists.filter { !$0.isEmpty }.map { $0.joined(separator: ", ") }
        return statements.map { "reserved \($0);\n" }
    }

    /// A name that is too costly to compare is sorted by its beginning.
    private static func sortKey(of name: String) -> String {
        name.hasLongCombiningRun ? String(decoding: name.utf8.prefix(256), as: UTF8.self) : name
    }

    private func range(_ range: ProtobufFile.NumberRange, max: Int) -> String {
        guard range.first != range.last else { return "\(range.first)" }
        return "\(range.first) to \(range.last == max ? "max" : String(range.last))"
    }

    private func assignments(_ options: [ProtobufOption]) -> [String] {
        sorted(options) { $0.name.drop { $0 == "(" } }.map { "\($0.name) = \($0.value)" }
    }

    private func statements(_ options: [ProtobufOption]) -> [String] {
        assignments(options).map { "option \($0);\n" }
    }

    private func brackets(_ options: [ProtobufOption]) -> String {
        let list = assignments(options)
        guard let first = list.first else { return "" }
        return list.count == 1 ? " [\(first)]" : " [\n\(list.commaSeparatedLines)]"
    }

    private func sorted<Element>(
        _ elements: [Element],
        by key: (Element) -> some Comparable
    )
        -> [Element]
    {
        normalizes ? elements.sorted { key($0) < key($1) } : elements
    }
}
