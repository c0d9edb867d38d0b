internal import MartletModel

/// A path in SQLite's syntax, such as `$.items[0]."unit price"` or `$[#-1]`.
struct JSONPath {
    enum Step {
        case member(String)
        case element(Int)

        /// `[#-N]`; 0 is the position after the last element.
        case fromEnd(Int)

        /// The position among the members or elements of `parent`, or their count for a new last one.
        fileprivate func position(in parent: JSONValue) -> Int? {
            switch (self, parent) {
            case (.member(let name), .object(let members)):
                members.firstIndex { $0.key.utf8.elementsEqual(name.utf8) } ?? members.count
            case (.element(let index), .array(let items)): index <= items.count ? index : nil
            case (.fromEnd(let distance), .array(let items)):
                distance <= items.count ? items.count - distance : nil
            default: nil
            }
        }

        var text: String {
            switch self {
            case .element(let index): return "[\(index)]"
            case .fromEnd(let distance): return "[#-\(distance)]"
            case .member(let name):
                let isLetter = { (byte: UInt8) in (0x61...0x7a).contains(byte | 0x20) }
                let isPlain =
                    name.utf8.first.map(isLetter) == true
                    && name.utf8.allSatisfy { isLetter($0) || (0x30...0x39).contains($0) }
                return "." + (isPlain ? name : JSONWriter().text(.string(name)))
            }
        }
    }

    var steps: ArraySlice<Step> = []

    var text: String { "$" + steps.map(\.text).joined() }

    func find(in root: JSONValue) -> JSONValue? {
        steps.reduce(root) { (parent: JSONValue?, step) in
            guard let parent else { return nil }
            if case .member(let name) = step { return parent[name] }
            return step.position(in: parent).flatMap(parent.child)?.value
        }
    }

    /// Replaces the value at this path by `change` of it, and creates missing parents; nil is absence.
    func edit(_ root: JSONValue?, _ change: (JSONValue?) -> JSONValue?) -> JSONValue? {
        guard let step = steps.first else { return change(root) }
        let name: String? = if case .member(let name) = step { name } else { nil }
        let parent = root ?? (name == nil ? .array([]) : .object([]))
        guard let position = step.position(in: parent) else { return root }
        let old = parent.child(at: position)?.value
        let new = JSONPath(steps: steps.dropFirst()).edit(old, change).map { [$0] } ?? []
        guard old != nil || !new.isEmpty else { return root }
        let replaced = position..<(old == nil ? position : position + 1)
        guard let name, var members = parent.members else {
            var items = parent.elements ?? []
            items.replaceSubrange(replaced, with: new)
            return .array(items)
        }
        members.replaceSubrange(replaced, with: new.map { JSONValue.Member(name, $0) })
        return .object(members)
    }
}

extension JSONPath {
    init(_ text: ByteSlice) throws(QueryError) {
        var invalid: QueryError {
            QueryError(
                .failed,
                "invalid JSON path '\(text[0..<min(text.count, 100)].text)'",
                hint: "write it as in '$.items[0].\"unit.price\"'"
            )
        }
        var rest = text.array[...]
        guard rest.take("$") else { throw invalid }
        while !rest.isEmpty {
            guard steps.count < Limits.jsonDepthMax else {
                throw QueryError(.limitExceeded, "a JSON path has more than \(steps.count) steps")
            }
            guard let step = rest.take(".") ? rest.takeName().map(Step.member) : rest.takeIndex()
            else { throw invalid }
            steps.append(step)
        }
    }

    /// Evaluates the right operand of `->` and `->>`: an index, a member's name, or a path with or without `$`.
    static func find(_ operand: SQLValue, in root: JSONValue) throws(QueryError) -> JSONValue? {
        if case .integer(let index) = operand {
            let distance = Int(clamping: index.magnitude)
            return Self(steps: [index < 0 ? .fromEnd(distance) : .element(distance)]).find(in: root)
        }
        if case .real(let number) = operand {
            guard let index = Int64(exactly: number) else {
                throw QueryError(.failed, "the array index \(number) is not an integer")
            }
            return try find(.integer(index), in: root)
        }
        guard let bytes = operand.text else { return nil }
        let name = bytes.text
        if bytes == "$" || name.utf8.starts(with: "$.".utf8) || name.utf8.starts(with: "$[".utf8) {
            return try JSONPath(bytes).find(in: root)
        }
        if let member = root[name] { return member }
        let path = UInt(name) != nil ? "$[\(name)]" : name.hasPrefix("[") ? "$" + name : "$." + name
        return try? JSONPath(ByteSlice(path)).find(in: root)
    }
}

extension JSONValue {
    /// The member or element at a position; nil after the last one, and for a scalar.
    func child(at position: Int) -> (step: JSONPath.Step, value: JSONValue)? {
        if let items = elements, position < items.count {
            return (.element(position), items[position])
        }
        guard let members, position < members.count else { return nil }
        return (.member(members[position].key), members[position].value)
    }
}

extension ArraySlice<UInt8> {
    fileprivate mutating func take(_ text: String) -> Bool {
        guard starts(with: text.utf8) else { return false }
        removeFirst(text.utf8.count)
        return true
    }

    /// Reads a name, which has JSON's escapes whether or not it is in quotes.
    fileprivate mutating func takeName() -> String? {
        let isQuoted = take("\"")
        var isEscaped = false
        let name = prefix { byte in
            defer { isEscaped = !isEscaped && byte == UInt8(ascii: "\\") }
            return isEscaped || !(isQuoted ? "\"" : ".[").utf8.contains(byte)
        }
        removeFirst(name.count)
        guard isQuoted ? take("\"") : !name.isEmpty else { return nil }
        let text = String(decoding: name, as: UTF8.self)
        guard name.contains(UInt8(ascii: "\\")) else { return text }
        return (try? JSONValue(parsing: [UInt8]("\"\(text)\"".utf8)))?.string ?? text
    }

    fileprivate mutating func takeIndex() -> JSONPath.Step? {
        if take("[#]") { return .fromEnd(0) }
        guard take("[") else { return nil }
        let isFromEnd = take("#-")
        let digits = prefix { (0x30...0x39).contains($0) }
        removeFirst(digits.count)
        guard !digits.isEmpty, take("]") else { return nil }
        let number = Int(String(decoding: digits, as: UTF8.self)) ?? .max
        return isFromEnd ? .fromEnd(number) : .element(number)
    }
}
