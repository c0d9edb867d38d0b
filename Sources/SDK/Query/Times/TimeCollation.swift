internal import MartletBytes

/// Orders the `time` column's text as times, and rejects a comparison with a time in another format.
///
/// SQLite has no type for times, and as text `2026-01-01 12:00` is before `2026-01-01T09:00`.
enum TimeCollation {
    static let name = "utc_time"

    /// The SQL functions that check a value which is compared with a timestamp, or with a time.
    static let numberCheck = "martlet_timestamp"
    static let textCheck = "martlet_time"

    static let otherFormat = QueryError(
        .invalidQuery,
        "time is text such as '2026-12-30 09:15:00.250', but is compared with another format",
        hint: "convert it with datetime('2026-12-30T09:15:00+01:00'), or compare "
            + "milliseconds with the column timestamp"
    )

    static let textForNumber = QueryError(
        .invalidQuery,
        "timestamp is a number of milliseconds, but is compared with text",
        hint: "use the column time, as in: time >= '2026-12-30 09:00'"
    )

    private static let shape: ByteSlice = "0000-00-00 00:00:00.000"
    static let dateLength = 10
    private static let secondsLength = 19

    static func install(in database: Database) throws {
        try database.defineCollation(name, compare)
        try database.defineFunction(numberCheck, argumentCount: 1) { arguments in
            guard case .text(let text) = arguments[0] else { return arguments[0] }
            if TimeKind(literal: text).isText { throw textForNumber }
            // The column converts digits, such as those of `strftime('%s')`, but an expression would not.
            if let integer = Int64(text.text) { return .integer(integer) }
            return Double(text.text).map(SQLValue.real) ?? arguments[0]
        }
        try database.defineFunction(textCheck, argumentCount: 1) { arguments in
            switch arguments[0] {
            case .integer, .real: throw otherFormat
            case .text(let text) where isOtherFormat(text): throw otherFormat
            default: return arguments[0]
            }
        }
    }

    /// Returns a negative number, zero or a positive number.
    static func compare(_ left: ByteSlice, _ right: ByteSlice) throws -> Int {
        let (leftLength, rightLength) = (matchingLength(left), matchingLength(right))
        if leftLength == left.count, rightLength == right.count, leftLength == rightLength {
            return left.order(against: right)
        }
        if min(leftLength, rightLength) > 0 {
            for (time, other) in [(left, right), (right, left)] where time.count >= secondsLength {
                if matchingLength(time) == time.count, !isPrefixOfTime(other) { throw otherFormat }
            }
        }
        return completed(left).order(against: completed(right))
    }

    /// Fills a date or a shortened time up with zeros.
    static func completed(_ text: ByteSlice) -> ByteSlice {
        guard text.count >= dateLength, matchingLength(text) == text.count else { return text }
        return ByteSlice(text.array + shape[text.count..<shape.count].array)
    }

    /// Also accepts the upper bound that SQLite makes for a `LIKE` by incrementing the last character.
    static func isPrefixOfTime(_ text: ByteSlice) -> Bool {
        let length = matchingLength(text)
        return length == text.count
            || length == text.count - 1 && length < shape.count && text[length] <= UInt8(ascii: ";")
    }

    /// Adds the checks of `TimeComparisons`, and the collation to literals and parameters in another format.
    ///
    /// A column's collation does not reach an expression of it, such as `max(time)`.
    static func applied(to query: Query, nestsSubqueries: Bool) throws(QueryError) -> String {
        let tokens = SQLTokens.split(query.sql)
        let checks = try TimeComparisons(tokens, nestsSubqueries: nestsSubqueries)
        let hasOtherParameter = query.parameters.contains {
            $0.sqlValue.text.map(isOtherFormat) == true
        }
        let marked = tokens.enumerated().map { index, token in
            let isOther =
                "?:@$".utf8.contains(token[0])
                ? hasOtherParameter : token.literal.map(isOtherFormat) == true
            let text = isOther ? "\(token.text) COLLATE \(name) " : token.text
            return checks.prefixes[index, default: ""] + text + checks.suffixes[index, default: ""]
        }
        return marked.joined()
    }

    static func isOtherFormat(_ text: ByteSlice) -> Bool {
        matchingLength(text) >= dateLength && !isPrefixOfTime(text)
    }

    /// The number of leading bytes that have the column's format.
    static func matchingLength(_ text: ByteSlice) -> Int {
        let (zero, end) = (UInt8(ascii: "0"), min(text.count, shape.count))
        var length = 0
        while length < end,
            shape[length] == zero ? text[length] &- zero < 10 : text[length] == shape[length]
        {
            length += 1
        }
        return length
    }
}

extension ByteSlice {
    /// The contents of a token that is a text literal.
    var literal: ByteSlice? {
        count >= 2 && self[0] == UInt8(ascii: "'") ? self[1..<count - 1] : nil
    }
}
