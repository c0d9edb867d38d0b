internal import MartletBytes

/// Orders the texts of times by their `TimeValue`, and other texts by their bytes.
enum TimeCollation {
    static let name = "utc_time"
    static let dateLength = 10

    private static let shape: ByteSlice = "0000-00-00 00:00:00.000"

    /// Returns a negative number, zero or a positive number; the order is total.
    static func compare(_ left: ByteSlice, _ right: ByteSlice) -> Int {
        let (first, second) = (time(left), time(right))
        if let first, let second, first.hasDate == second.hasDate {
            return first.order(against: second)
        }
        let order = sortKey(left, first).order(against: sortKey(right, second))
        guard order == 0 else { return order }
        return first != nil ? -1 : second != nil ? 1 : left.order(against: right)
    }

    /// Also reads a time that ends within a field, whose other digits are then zero.
    static func time(_ text: ByteSlice) -> TimeValue? {
        if let time = TimeValue(text) { return time }
        guard text.count > dateLength, matchingLength(text) == text.count else { return nil }
        return TimeValue(ByteSlice(text.array + shape[text.count..<shape.count].array))
    }

    /// Whether the text is the start of a date, such as `2026-03`, which is before all of its times.
    static func isStartOfDate(_ text: ByteSlice) -> Bool {
        guard text.count < dateLength, matchingLength(text) == text.count else { return false }
        let first = Array("0000-01-01".utf8)
        // Half of a month or day, as in `2026-3`, lacks a leading zero.
        return text.count != 6 && text.count != 9
            && TimeValue(ByteSlice(text.array + first[text.count...])) != nil
    }

    /// The number of leading bytes that have the format of the column `time`.
    static func matchingLength(_ text: ByteSlice) -> Int {
        let end = min(text.count, shape.count)
        return (0..<end).first {
            shape[$0].isDecimalDigit ? !text[$0].isDecimalDigit : text[$0] != shape[$0]
        } ?? end
    }

    /// Puts text that only starts with a time, such as `2026-03-02T09:00Z.log`, after that time.
    private static func sortKey(_ text: ByteSlice, _ time: TimeValue?) -> ByteSlice {
        if let time {
            var bytes = time.text
            let kept = time.hasDate ? dateLength : "00:00".utf8.count
            while bytes.count > kept, "0:. ".utf8.contains(bytes[bytes.count - 1]) {
                bytes.removeLast()
            }
            return ByteSlice(bytes)
        }
        guard text.count > dateLength, text[dateLength] == UInt8(ascii: "T"),
            matchingLength(text) == dateLength
        else { return text }
        var bytes = text.array
        bytes[dateLength] = shape[dateLength]
        return ByteSlice(bytes)
    }
}
