internal import MartletBytes

/// What an SQL expression is, as far as comparisons with a record's time depend on it.
enum TimeKind: Equatable {
    /// The column `time` under any name, which has its collation.
    case timeColumn

    /// Other text in that format, or the start of it, that comes from a record's time.
    case time

    /// A number that comes from a record's time.
    case timestamp
    case number

    /// A date or a time as text that does not come from a record's time.
    case date(isOtherFormat: Bool)

    /// A value without an affinity whose type shows only when the query runs, such as a JSON field.
    case dynamic

    /// Anything else, which keeps SQLite's rules.
    case other

    var isTime: Bool { self == .timeColumn || self == .time }
    private var isOfRecord: Bool { isTime || self == .timestamp }
    private var isNumber: Bool { self == .timestamp || self == .number }
    var isText: Bool { if case .date = self { true } else { isTime } }

    init(literal text: ByteSlice) {
        self =
            TimeCollation.matchingLength(text) > "2026".count
            ? .date(isOtherFormat: TimeCollation.isOtherFormat(text)) : .dynamic
    }

    /// The kind of a value that is one of these.
    init(anyOf kinds: [TimeKind]) {
        if kinds.contains(where: \.isNumber), kinds.contains(where: \.isText) {
            self = .dynamic
        } else if kinds.contains(where: \.isOfRecord) {
            self = kinds.contains(.timestamp) ? .timestamp : .time
        } else {
            self = .dynamic
        }
    }

    init(calculatedFrom kinds: [TimeKind]) {
        self = kinds.contains(where: \.isOfRecord) ? .timestamp : .number
    }

    /// The result of a function; `words` has the first word of each argument.
    init(of function: String, _ arguments: [TimeKind], words: [String]) {
        let isOfRecord = arguments.contains(where: \.isOfRecord)
        switch function {
        case "min", "max", "coalesce", "ifnull": self.init(anyOf: arguments)
        case "iif", "if": self.init(anyOf: Array(arguments.dropFirst()))
        case "nullif", "lag", "lead", "first_value", "last_value", "nth_value":
            self.init(anyOf: Array(arguments.prefix(1)))
        case "abs", "avg", "sum", "total", "round", "floor", "ceil", "ceiling", "trunc",
            "unixepoch", "julianday":
            self.init(calculatedFrom: arguments)
        case "date", "datetime": self = isOfRecord ? .time : .date(isOtherFormat: false)
        case "substr", "substring":
            self =
                arguments.first?.isTime == true && words.dropFirst().first == "1" ? .time : .dynamic
        case "strftime":
            let format = words.first ?? ""
            let isOwn = format == "'%Y-%m-%d'" || format.hasPrefix("'%Y-%m-%d %H")
            self = isOfRecord && isOwn ? .time : .dynamic
        default: self = .dynamic
        }
    }
}
