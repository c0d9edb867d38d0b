internal import MartletBytes

/// An expression, and the syntax that decides how its values can be checked without changing its affinity.
struct SQLOperand {
    enum Form: Equatable {
        case name(String, column: String)
        case literal(SQLValue)
        case parameter

        /// A numeric literal, or the result of arithmetic, a comparison or a numeric function.
        case number
        case numericCast
        case textCast
        case subquery

        /// Must stay as it is, like `NULL`, `TRUE` or the table after `IN`.
        case opaque
        case other

        init(_ node: SQLNode) {
            let bytes = ByteSlice(node.word)
            if let text = bytes.literal {
                self = .literal(.text(text))
            } else if bytes[0].isDecimalDigit || bytes[0] == UInt8(ascii: ".") {
                self = node.word == "0" ? .literal(.integer(0)) : .number
            } else if "?:@$".utf8.contains(bytes[0]) {
                self = .parameter
            } else if node.word == "(" || node.word == "case" {
                self = node.isSubquery ? .subquery : .other
            } else if ["null", "true", "false"].contains(node.word) || node.word.hasPrefix("x'") {
                self = .opaque
            } else {
                self = .name(node.source, column: node.name)
            }
        }
    }

    private static let numericFormats = Set("YmdHMSfjJswWuUVGI".map { "'%\($0)'" })

    let nodes: SQLNode.List
    var form: Form

    var column: String? { if case .name(_, let column) = form { column } else { nil } }

    /// Whether it is a time or a part of one as a number, which `strftime` returns as text.
    var isTimeNumber: Bool {
        guard form == .number else { return Self.isTimeNumber(nodes) }
        return ["timestamp", "unixepoch", "julianday", "strftime"].contains { nodes.mentions($0) }
    }

    private static func isTimeNumber(_ nodes: SQLNode.List) -> Bool {
        guard nodes.count == 2, let arguments = nodes.last?.children.items,
            let first = arguments.first
        else {
            return nodes.last?.word == "timestamp"
                && (nodes.count == 1 || nodes.count == 3 && nodes.mentions("."))
        }
        switch nodes.first?.name {
        case "unixepoch", "julianday": return true
        case "strftime": return first.allSatisfy { numericFormats.contains($0.word) }
        case "substr", "substring":
            return first.last?.name == "time" && arguments.count == 3
                && arguments[2].map(\.word) == ["2"]
        case "min", "max", "avg", "coalesce", "ifnull": return isTimeNumber(first)
        default: return false
        }
    }
}
