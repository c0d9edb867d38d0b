internal import MartletModel

/// Orders the texts of times by their `TimeValue`, and other texts by their bytes.
enum TimeCollation {
    static let name = "utc_time"

    /// The order of `time()`'s results, in which `09:00` equals `09:00:00`.
    static let clockName = "time_of_day"

    static let dateLength = 10
    static let shape: ByteSlice = "0000-00-00 00:00:00.000"
    static let clockShape: ByteSlice = "00:00:00.000"

    static func install(in database: Database) throws {
        try database.defineTimeCollation(name, compare)
        try database.defineTimeCollation(clockName) {
            $0.completed(to: clockShape).order(against: $1.completed(to: clockShape))
        }
    }

    /// Returns a negative number, zero or a positive number; the order is total.
    static func compare(_ left: ByteSlice, _ right: ByteSlice) -> Int {
        let (first, second) = (time(left), time(right))
        if let first, let second {
            return first.fields == second.fields ? 0 : first.fields < second.fields ? -1 : 1
        }
        let order = sortKey(left, first).order(against: sortKey(right, second))
        guard order == 0 else { return order }
        return first != nil ? -1 : second != nil ? 1 : left.order(against: right)
    }

    /// Also reads a time that ends within a field, whose other digits are then zero.
    static func time(_ text: ByteSlice) -> TimeValue? {
        guard text.count > dateLength else { return TimeValue(text) }
        return TimeValue(text) ?? TimeValue(spaced(text).completed(to: shape))
    }

    /// Puts text that only starts with a time, such as `2026-03-02T09:00Z.log`, after that time.
    private static func sortKey(_ text: ByteSlice, _ time: TimeValue?) -> ByteSlice {
        guard var bytes = time?.text else { return spaced(text) }
        while bytes.count > dateLength, "0:. ".utf8.contains(bytes[bytes.count - 1]) {
            bytes.removeLast()
        }
        return ByteSlice(bytes)
    }

    /// Replaces the `T` after a date by a space.
    private static func spaced(_ text: ByteSlice) -> ByteSlice {
        guard text.length(matching: "0000-00-00T") > dateLength else { return text }
        var bytes = text.array
        bytes[dateLength] = shape[dateLength]
        return ByteSlice(bytes)
    }
}

extension ByteSlice {
    var startsWithDate: Bool {
        TimeValue(self[0..<Swift.min(count, TimeCollation.dateLength)]) != nil
    }

    /// The number of leading bytes that have the format of `shape`, in which a digit stands for any.
    func length(matching shape: ByteSlice) -> Int {
        let end = Swift.min(count, shape.count)
        return (0..<end).first {
            shape[$0].isDecimalDigit ? !self[$0].isDecimalDigit : self[$0] != shape[$0]
        } ?? end
    }

    /// Appends the rest of `shape` to text that is a start of that format.
    func completed(to shape: ByteSlice) -> ByteSlice {
        length(matching: shape) == count ? ByteSlice(array + shape.array[count...]) : self
    }
}
