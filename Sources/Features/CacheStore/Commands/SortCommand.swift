internal import MartletFormats
internal import MartletModel

/// The argument of `BY` or `GET`: a key in which `*` stands for an element, perhaps with `->` and a field.
private enum KeyPattern {
    case element
    case constant
    case key(prefix: [UInt8], suffix: [UInt8], field: ByteSlice?)

    /// What a key that is looked up counts towards the limit on replies; a durable one is held to the end.
    static let lookupBytes = 160

    init(_ text: ByteSlice) {
        let bytes = text.array
        guard let star = bytes.firstIndex(of: UInt8(ascii: "*")) else {
            self = text == "#" ? .element : .constant
            return
        }
        let arrow = (star..<max(star, bytes.count - 2)).first { text[$0..<$0 + 2] == "->" }
        self = .key(
            prefix: Array(bytes[..<star]),
            suffix: Array(bytes[star + 1..<(arrow ?? bytes.count)]),
            field: arrow.map { text.dropping($0 + 2) }
        )
    }
}

private struct SortOptions {
    /// Nil if the elements keep their order.
    var weights: KeyPattern? = .element
    private(set) var outputs: [KeyPattern] = []
    var isAlphabetic = false
    private(set) var isDescending = false
    private(set) var destination: Int?
    private var limit: (offset: Int64, count: Int64) = (0, -1)

    init(_ request: Request, of command: Command) throws(CommandError) {
        var index = 2
        while index < request.count {
            let (word, rest) = (request.keyword(index), request.count - index - 1)
            switch word {
            case "asc", "desc": isDescending = word == "desc"
            case "alpha": isAlphabetic = true
            case .limit where rest >= 2:
                limit = (try request.integer(index + 1), try request.integer(index + 2))
                index += 2
            case "store" where rest >= 1 && command == .sort:
                index += 1
                destination = index
            case "by" where rest >= 1:
                index += 1
                let pattern = KeyPattern(request[index])
                if case .key = pattern, weights != nil { weights = pattern } else { weights = nil }
            case .get where rest >= 1:
                index += 1
                outputs.append(KeyPattern(request[index]))
            default: throw .syntax
            }
            index += 1
        }
        if outputs.isEmpty { outputs = [.element] }
    }

    /// The positions that `LIMIT` selects, in ascending order.
    func positions(among count: Int) -> Range<Int> {
        let start = min(count, Int(max(0, limit.offset)))
        let end = limit.count < 0 ? count : start + min(count - start, Int(limit.count))
        return isDescending ? count - end..<count - start : start..<end
    }
}

extension CompoundCommand {
    func sort(_ reply: inout RESPWriter) throws(CommandError) {
        var options = try SortOptions(request, of: command)
        var elements = try withKey(1) { slot throws(CommandError) in
            try slot.elements(toSortWith: &options)
        }
        if let weights = options.weights {
            let sorted = try sorted(elements, by: weights, isAlphabetic: options.isAlphabetic)
            elements = Array(sorted[options.positions(among: sorted.count)])
        }
        if options.isDescending { elements.reverse() }
        try store.spend(reading: elements.count * options.outputs.count)
        let lookups = options.outputs.count { if case .key = $0 { true } else { false } }
        try store.requireSmallCopy(
            KeyPattern.lookupBytes * lookups * elements.count,
            of: "the look-ups"
        )
        var (values, byteCount) = ([ByteSlice?](), 0)
        for element in elements {
            for pattern in options.outputs {
                let value = try value(at: pattern, for: element)
                values.append(value)
                byteCount += value?.count ?? 0
                try store.requireSmallCopy(byteCount + 32 * values.count, of: "the result")
            }
        }
        guard let destination = options.destination else {
            reply.array(values.count)
            for value in values { reply.bulk(value) }
            return
        }
        try store.spend(changing: values.count, bytes: byteCount)
        try withKey(destination) { slot throws(CommandError) in
            guard !values.isEmpty else { return slot.remove() }
            try slot.requireRoom(byteCount + values.count * Container.elementOverheadBytes)
            let list = ValueList()
            for value in values { list.insert(value ?? .empty, at: list.count) }
            slot.set(.empty, container: .list(list), expiresAt: 0)
        }
        store.generatedBytes &+= byteCount
        reply.integer(values.count)
    }

    /// In ascending order; the elements themselves break ties.
    private func sorted(
        _ elements: [ByteSlice],
        by pattern: KeyPattern,
        isAlphabetic: Bool
    ) throws(CommandError) -> [ByteSlice] {
        if case .key = pattern {
            try store.requireSmallCopy(KeyPattern.lookupBytes * elements.count, of: "the look-ups")
        }
        let depth = Int.bitWidth - elements.count.leadingZeroBitCount
        var items: [(number: Double, text: ByteSlice, element: ByteSlice)] = []
        items.reserveCapacity(elements.count)
        for element in elements {
            let weight = try value(at: pattern, for: element)
            try store.spend(bytes: depth * (64 + element.count + (weight?.count ?? 0)))
            if isAlphabetic {
                // An absent weight precedes an empty one.
                items.append((weight == nil ? 0 : 1, weight ?? .empty, element))
            } else {
                guard let number = Double(score: weight ?? "0") else {
                    throw CommandError("ERR One or more scores can't be converted into double")
                }
                items.append((number, .empty, element))
            }
        }
        items.sort { $0 < $1 }
        return items.map(\.element)
    }

    /// Nil if the key or field is absent, or the key has another type.
    private func value(
        at pattern: KeyPattern,
        for element: ByteSlice
    ) throws(CommandError) -> ByteSlice? {
        if case .element = pattern { return element }
        guard case .key(let prefix, let suffix, let field) = pattern else { return nil }
        let length = prefix.count + element.count + suffix.count
        guard length <= CacheKey.bytesMax else { return nil }
        try store.spend(changing: 1, bytes: length + (field?.count ?? 0))
        let key = CacheKey(ByteSlice(prefix + element.array + suffix), database: database)
        return try withKey(key, for: .read) { slot throws(CommandError) in
            slot.noteRead()
            guard slot.type == (field == nil ? .string : .hash) else { return nil }
            guard let field else { return try slot.string() }
            return try slot.elements(of: .hash)?[field]
        }
    }
}

extension KeySlot {
    /// All elements, or only the selected ones if they keep their order.
    fileprivate func elements(
        toSortWith options: inout SortOptions
    ) throws(CommandError) -> [ByteSlice] {
        noteRead()
        guard let type else { return [] }
        guard [.list, .set, .zset].contains(type), let container = try container(of: type) else {
            throw .wrongType
        }
        // A set has no order to keep, and scripts rely on a repeatable one.
        if type == .set, options.weights == nil {
            (options.weights, options.isAlphabetic) = (.element, true)
        }
        let count = container.count
        let positions = options.weights == nil ? options.positions(among: count) : 0..<count
        try store.spend(reading: positions.count)
        return container.list?[positions] ?? container.sortedSet?.members(at: positions).map(\.name)
            ?? container.table?.elements.map(\.key) ?? []
    }
}
