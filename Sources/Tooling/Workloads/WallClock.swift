internal import FoundationEssentials
internal import MartletClientCore

/// The time of day, for record timestamps and sample data.
enum WallClock {
    /// Milliseconds since 1970.
    static var now: Int64 { Date().milliseconds }

    /// Formats RFC 3339 without fractions of a second.
    static func text(_ milliseconds: Int64) -> String {
        Date(timeIntervalSince1970: Double(milliseconds / 1_000)).formatted(.iso8601)
    }
}
