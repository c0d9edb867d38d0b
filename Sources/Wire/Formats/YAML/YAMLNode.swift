/// A value in a YAML document.
///
/// Scalars keep their text, so a name can be `no` or `0755`. docs/reference/yaml.md has the rules.
public struct YAMLNode: Sendable, Equatable {
    public enum Content: Sendable, Equatable {
        /// An absent value, `~` or `null`.
        case null
        case scalar(String)
        case sequence([YAMLNode])

        /// Entries in document order; keys are unique.
        case mapping([Entry])
    }

    public struct Entry: Sendable, Equatable {
        public var key: String
        public var line: Int
        public var value: YAMLNode
    }

    public var content: Content

    /// The line on which the value starts, counted from 1.
    public var line: Int

    /// Whether the value is a scalar without quotes, which may stand for a number or a boolean.
    public var isPlain = false

    /// Parses a single document.
    ///
    /// Empty text is `null`.
    ///
    /// - Throws: `YAMLError` for invalid syntax, duplicate keys, several documents, aliases that add
    ///   too much, or more than `depthMax` levels of nesting.
    public static func parse(_ text: String, depthMax: Int = 16) throws(YAMLError) -> YAMLNode {
        let all = try documents(text, depthMax: depthMax)
        // A trailing `---` starts an empty document, which is harmless.
        if let extra = all.dropFirst().first(where: { $0.content != .null }) {
            throw YAMLError(line: extra.line, reason: "expected one document, found a second")
        }
        return all.first ?? YAMLNode(content: .null, line: 1)
    }

    /// Parses every document; the limits on aliases apply to all of them together.
    public static func documents(_ text: String, depthMax: Int = 16) throws(YAMLError) -> [YAMLNode]
    {
        var events = try YAMLEvent.read(text, depthMax: depthMax)[...]
        var roots: [YAMLNode] = []
        while !events.isEmpty { roots.append(try node(from: &events)) }
        return roots
    }

    private static func node(
        from events: inout ArraySlice<YAMLEvent>
    ) throws(YAMLError) -> YAMLNode {
        let event = events.removeFirst()
        var children: [YAMLNode] = []
        switch event.kind {
        case .null: return YAMLNode(content: .null, line: event.line)
        case .scalar(let text):
            return YAMLNode(content: .scalar(text), line: event.line, isPlain: event.isPlain)
        case .end: preconditionFailure("libyaml emits balanced events")
        case .sequence, .mapping:
            while events.first?.kind != .end { children.append(try node(from: &events)) }
            events.removeFirst()
        }
        let content: Content =
            event.kind == .sequence ? .sequence(children) : .mapping(try entries(children))
        return YAMLNode(content: content, line: event.line)
    }

    private static func entries(_ children: [YAMLNode]) throws(YAMLError) -> [Entry] {
        var entries: [Entry] = []
        var merged: [Entry] = []
        var keys: Set<String> = []
        for index in stride(from: 0, to: children.count, by: 2) {
            let line = children[index].line
            guard case .scalar(let key) = children[index].content else {
                throw YAMLError(line: line, reason: "a key must be plain text")
            }
            guard keys.insert(key).inserted else {
                throw YAMLError(line: line, reason: "duplicate key '\(key)'")
            }
            if key == "<<", children[index].isPlain, let more = children[index + 1].entriesToMerge {
                merged = more
            } else {
                entries.append(Entry(key: key, line: line, value: children[index + 1]))
            }
        }
        // The mapping's own keys take precedence, and then those of the first merged mapping.
        return entries + merged.filter { keys.insert($0.key).inserted }
    }

    /// The entries of a mapping or of a list of mappings; nil for any other value.
    private var entriesToMerge: [Entry]? {
        let sources = if case .sequence(let items) = content { items } else { [self] }
        var all: [Entry] = []
        for source in sources {
            guard case .mapping(let entries) = source.content else { return nil }
            all += entries
        }
        return all
    }
}

/// Why a text is not an acceptable YAML document.
public struct YAMLError: Error, Equatable {
    /// Counted from 1.
    public var line: Int
    public var reason: String
}
