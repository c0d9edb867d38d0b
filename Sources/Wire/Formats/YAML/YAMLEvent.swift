internal import MartletCServerLibraries

/// One of libyaml's parser events, copied out of C memory.
struct YAMLEvent {
    enum Kind: Equatable {
        case null
        case scalar(String)
        case sequence
        case mapping

        /// Closes the innermost sequence or mapping.
        case end
    }

    var kind: Kind
    var line: Int
    var isPlain = false
    var anchor: String?

    /// The tags that decide, whatever the quotes, whether a scalar can be anything but text.
    private static let isPlainByTag = [
        "!": false, "tag:yaml.org,2002:str": false, "tag:yaml.org,2002:int": true,
        "tag:yaml.org,2002:float": true, "tag:yaml.org,2002:bool": true,
    ]

    /// Returns the events of all documents.
    ///
    /// Sequences and mappings are balanced, and aliases are expanded.
    static func read(_ text: String, depthMax: Int) throws(YAMLError) -> [YAMLEvent] {
        // libyaml rejects a null pointer, which an empty array may have.
        let bytes = Array((text + "\n").utf8)
        return try bytes.withUnsafeBufferPointer { (input) throws(YAMLError) in
            // The parser keeps a pointer to itself, so it needs a stable address.
            let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
            defer { parser.deallocate() }
            guard yaml_parser_initialize(parser) == 1 else {
                throw YAMLError(line: 1, reason: "out of memory")
            }
            defer { yaml_parser_delete(parser) }
            yaml_parser_set_input_string(parser, input.baseAddress, input.count)
            var aliases = YAMLAliases(depthMax: depthMax)
            while true {
                var raw = yaml_event_t()
                guard yaml_parser_parse(parser, &raw) == 1 else {
                    throw error(of: parser.pointee, in: bytes)
                }
                defer { yaml_event_delete(&raw) }
                guard raw.type != YAML_STREAM_END_EVENT else { return aliases.events }
                if raw.type == YAML_ALIAS_EVENT {
                    let name = string(raw.data.alias.anchor) ?? ""
                    try aliases.expand(name, line: raw.start_mark.line + 1)
                } else if let event = YAMLEvent(raw) {
                    try aliases.append(event)
                }
            }
        }
    }

    /// Nil for the boundaries of streams and documents.
    private init?(_ raw: yaml_event_t) {
        line = raw.start_mark.line + 1
        switch raw.type {
        case YAML_SEQUENCE_START_EVENT:
            kind = .sequence
            anchor = Self.string(raw.data.sequence_start.anchor)
        case YAML_MAPPING_START_EVENT:
            kind = .mapping
            anchor = Self.string(raw.data.mapping_start.anchor)
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT: kind = .end
        case YAML_SCALAR_EVENT:
            let scalar = raw.data.scalar
            let bytes = UnsafeBufferPointer(start: scalar.value, count: scalar.length)
            let text = String(decoding: bytes, as: UTF8.self)
            anchor = Self.string(scalar.anchor)
            isPlain =
                Self.isPlainByTag[Self.string(scalar.tag) ?? ""]
                ?? (scalar.style == YAML_PLAIN_SCALAR_STYLE)
            let isNull = isPlain && ["", "~", "null", "Null", "NULL"].contains(text)
            kind = isNull ? .null : .scalar(text)
        default: return nil
        }
    }

    private static func string(_ bytes: UnsafeMutablePointer<UInt8>?) -> String? {
        bytes.map { String(cString: $0) }
    }

    private static func error(of parser: yaml_parser_t, in bytes: [UInt8]) -> YAMLError {
        // Errors in the encoding have an offset and no line.
        let line =
            parser.error == YAML_READER_ERROR
            ? bytes.prefix(parser.problem_offset).count { $0 == UInt8(ascii: "\n") }
            : parser.problem_mark.line
        let parts = [parser.problem, parser.context].compactMap { $0.map { String(cString: $0) } }
        return YAMLError(line: line + 1, reason: parts.joined(separator: " "))
    }
}
