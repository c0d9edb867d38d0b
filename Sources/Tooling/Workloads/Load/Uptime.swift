internal import NIOCore

/// The monotonic clock of schedules and latencies, in nanoseconds.
enum Uptime {
    static var now: UInt64 { NIODeadline.now().uptimeNanoseconds }

    static func since(_ time: UInt64) -> UInt64 { max(now, time) - time }
}
