import ArgumentParser
import MartletHost

/// Transforms for options that take a duration or size, or a bare number in the unit that each names.
package enum UnitArgument {
    /// A time to wait; clients count whole seconds, so a fraction is rounded up, as in the SDK.
    package static func seconds(_ text: String) throws -> Int {
        let duration = Interval.nanoseconds(in: text).map { Int((Double($0) / 1e9).rounded(.up)) }
        return try require(Int(text) ?? duration, "whole seconds, or a duration such as 30s or 5m")
    }

    package static func fractionalSeconds(_ text: String) throws -> Double {
        let seconds = Double(text) ?? Interval.nanoseconds(in: text).map { Double($0) / 1e9 }
        return try require(seconds, "seconds, or a duration such as 500ms or 5m")
    }

    @Sendable package static func milliseconds(_ text: String) throws -> Int64 {
        let count = Interval.nanoseconds(in: text).flatMap { $0 < 1_000_000 ? nil : $0 / 1_000_000 }
        return Int64(try require(count, "a duration such as 500ms, 30s or 1h30m"))
    }

    package static func days(_ text: String) throws -> Int {
        try require(Interval.count(of: .days, in: text), "whole days, such as 90, 90d or 2w")
    }

    package static func bytes(_ text: String) throws -> Int {
        try require(ByteSize.bytes(in: text), "bytes, or a size such as 4KiB or 1MB")
    }

    private static func require<Value>(_ value: Value?, _ expected: String) throws -> Value {
        guard let value else { throw ValidationError("expected \(expected)") }
        return value
    }
}
