/// Collects a document's events, and replaces each alias by the events of its anchor.
///
/// A few nested aliases can stand for billions of values, so the limits apply to the expanded document.
struct YAMLAliases {
    /// The values, including keys, that all aliases of a file may add, and the size of their text.
    private static let valuesMax = 100_000
    private static let bytesMax = 4 << 20

    private(set) var events: [YAMLEvent] = []
    private let depthMax: Int

    /// The index of the first event of each anchor; a name means its latest definition.
    private var anchors: [String: Int] = [:]

    /// The indexes of the sequences and mappings that have not ended.
    private var open: [Int] = []
    private var added = (values: 0, bytes: 0)

    init(depthMax: Int) { self.depthMax = depthMax }

    mutating func append(_ event: YAMLEvent) throws(YAMLError) {
        if let anchor = event.anchor { anchors[anchor] = events.count }
        if event.kind == .sequence || event.kind == .mapping { open.append(events.count) }
        if event.kind == .end { open.removeLast() }
        guard open.count <= depthMax else {
            throw YAMLError(line: event.line, reason: "nested deeper than \(depthMax) levels")
        }
        events.append(event)
    }

    /// The copied events get the alias's line.
    mutating func expand(_ name: String, line: Int) throws(YAMLError) {
        guard var index = anchors[name] else {
            throw YAMLError(line: line, reason: "no anchor &\(name) comes before this alias")
        }
        guard !open.contains(index) else {
            throw YAMLError(line: line, reason: "the alias *\(name) is inside its own anchor")
        }
        let depth = open.count
        repeat {
            var event = events[index]
            (event.anchor, event.line) = (nil, line)
            if event.kind != .end { added.values += 1 }
            if case .scalar(let text) = event.kind { added.bytes += text.utf8.count }
            guard added.values <= Self.valuesMax, added.bytes <= Self.bytesMax else {
                throw YAMLError(
                    line: line,
                    reason:
                        "aliases add more than \(Self.valuesMax) values or \(Self.bytesMax) bytes"
                )
            }
            try append(event)
            index += 1
        } while open.count > depth
    }
}
