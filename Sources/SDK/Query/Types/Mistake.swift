internal import MartletModel

/// A use of a value for which SQLite would return wrong rows; each is the text of its error.
enum Mistake: String, Comparable {
    case timeAndNumber = "a time is compared with a number"
    case timeAndClock = "a date is compared with a time of day"
    case timeAndMonth = "a time is compared with a month, which it never equals"
    case otherText = "a time is compared with text that is not a valid time"
    case pattern = "the text of time is compared with another format"
    case json = "the JSON text of -> is compared with a value, or sorted"
    case units = "timestamp is in milliseconds, but is compared with seconds"
    case digits = "a part of a time is compared with digits of another length"
    case arithmetic = "a time is used as a number"
    case collation = "times are ordered by their bytes, because the statement has COLLATE"
    case textAndNumber = "text is compared with a number"
    case textOrder = "numbers are stored as text, in whose order '9' follows '100'"
    case notANumber = "text is used as a number"
    case blob = "bytes are compared with text or a number"

    static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    private var rightForm: String {
        switch self {
        case .timeAndNumber:
            "time >= '2026-12-30 09:00', or convert milliseconds with datetime(timestamp / 1000, 'unixepoch')"
        case .timeAndClock: "time(time) >= '09:00'"
        case .timeAndMonth: "strftime('%Y-%m', time) = '2026-12'"
        case .otherText:
            "'2026-12-30T09:15:00Z', '09:15' or datetime('now', '-1 day'), and skip other data "
                + "with: date(x) IS NOT NULL AND ..."
        case .pattern: "time LIKE '2026-12-30 09:%' or date(time) = '2026-12-30'"
        case .json: "->> instead of ->, as in: value ->> 'at' >= datetime('now', '-1 day')"
        case .units: "time >= datetime('now', '-1 hour'), or unixepoch(...) * 1000"
        case .digits: "CAST(... AS INTEGER), as in: CAST(strftime('%H', time) AS INTEGER) >= 9"
        case .arithmetic:
            "unixepoch(a) - unixepoch(b), datetime(time, '-7 days') or strftime('%Y', time)"
        case .collation: "julianday(...) for the order of times, or CAST(... AS TEXT)"
        case .textAndNumber:
            "CAST(value ->> 'amount' AS REAL) > 100 or CAST(strftime('%H', time) AS INTEGER) >= 9, "
                + "or choose one type with: json_type(value, '$.amount') = 'integer' AND ..."
        case .textOrder:
            "CAST(... AS REAL) for the order of numbers, after replace(...) for any $ or comma, or CAST(... AS TEXT)"
        case .notANumber:
            "CAST(... AS REAL) around digits, and skip other text, as in: "
                + "CAST(nullif(value ->> 'amount', '') AS REAL)"
        case .blob: "raw_key = x'00ff', or key = 'text'"
        }
    }

    /// `subject` names the literal or field that is involved.
    func error(_ subject: String? = nil) -> QueryError {
        let message = rawValue + (subject.map { " (\($0))" } ?? "")
        return QueryError(.invalidQuery, message, hint: "write " + rightForm)
    }
}

extension QueryError {
    static let timeSyntaxHint =
        "write times as in: time >= '2026-12-30T09:15:00Z', datetime('now', '-7 days'), "
        + "date(time, 'start of month'), strftime('%H', time), unixepoch(a) - unixepoch(b)"

    static func timeCast(to type: String) -> QueryError {
        let hint = "write date(time), time(time) or datetime(time); ISO 8601 text needs no cast"
        return QueryError(.invalidQuery, "SQLite has no type \(type.uppercased())", hint: hint)
    }
}

extension SQLValue {
    /// The start of the value, for a message.
    var excerpt: String { "'\(String(decoding: (text?.array ?? []).prefix(60), as: UTF8.self))'" }
}
