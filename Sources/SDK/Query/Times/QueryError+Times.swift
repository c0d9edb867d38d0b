internal import MartletBytes

extension QueryError {
    static let timeSyntaxHint =
        "write times as in: time >= '2026-12-30T09:15:00Z', datetime('now', '-7 days'), "
        + "date(time, 'start of month'), strftime('%H', time), unixepoch(a) - unixepoch(b)"

    static let timeAndNumber = QueryError(
        .invalidQuery,
        "a time is compared with a number",
        hint: "compare times, as in: time >= '2026-12-30 09:00', or convert milliseconds with "
            + "datetime(timestamp / 1000, 'unixepoch')"
    )

    static let timeAndClock = QueryError(
        .invalidQuery,
        "a date is compared with a time of day",
        hint: "write time(time) >= '09:00'"
    )

    static let fieldAndNumber = QueryError(
        .invalidQuery,
        "text from strftime() is compared with a number",
        hint: "write CAST(strftime('%H', time) AS INTEGER), or unixepoch(time) * 1000 for "
            + "the milliseconds of timestamp"
    )

    static let quotedTime = QueryError(
        .invalidQuery,
        "a time is compared with JSON, which has quotes",
        hint: "write ->> instead of ->, as in: value ->> 'at' >= datetime('now', '-1 day')"
    )

    static func timeAsNumber(_ text: ByteSlice) -> QueryError {
        QueryError(
            .invalidQuery,
            "the time \(text.quoted) is used as a number",
            hint: "write unixepoch(a) - unixepoch(b) for seconds, datetime(time, '-7 days') to "
                + "move a time, or strftime('%Y', time) for a part of it; a RANGE window needs "
                + "ORDER BY unixepoch(time)"
        )
    }

    static func invalidTime(_ text: ByteSlice) -> QueryError {
        QueryError(
            .invalidQuery,
            "invalid time \(text.quoted)",
            hint: "write '2026-12-30T09:15:00Z', '09:15', datetime('now', '-1 day') or "
                + "datetime(timestamp / 1000, 'unixepoch'), or skip such values with: "
                + "WHERE time_valid(x) AND ..."
        )
    }

    static func invalidModifier(_ text: ByteSlice) -> QueryError {
        QueryError(
            .invalidQuery,
            "invalid time modifier \(text.quoted)",
            hint: "write datetime(time, '-7 days'), with seconds, minutes, hours, days, months or "
                + "years; 'start of day', month or year; 'weekday 1'; or 'unixepoch' after a number"
        )
    }

    static func invalidTimeFormat(_ text: ByteSlice) -> QueryError {
        QueryError(
            .invalidQuery,
            "invalid time format \(text.quoted)",
            hint: "write strftime('%Y-%m-%d %H:%M:%S', time); %f, %j, %s, %w and %W also work"
        )
    }

    static func timeCast(to type: String) -> QueryError {
        QueryError(
            .invalidQuery,
            "cannot cast to \(type.uppercased()): SQLite has no such type",
            hint: "write date(time), time(time) or datetime(time, '-7 days'); ISO 8601 text needs "
                + "no cast"
        )
    }
}

extension ByteSlice {
    fileprivate var quoted: String { "'\(self[0..<Swift.min(count, 60)].text)'" }
}
