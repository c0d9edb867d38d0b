/// Judges who may consume which partition in a group of the consumer protocol, where each member goes
/// its own way.
public struct HoldersChecker: Sendable {
    private struct Holder {
        var member: UInt64

        /// It was heard, and cannot be given up for dead before.
        var until: UInt64
    }

    /// By partition; looked up and changed only.
    private var holders: [Int32: Holder] = [:]

    public init() {}

    /// A member was told at `time` what it may consume; the group must believe it alive until `until`.
    ///
    /// An answer that comes later than that promises nothing: the member may be out by now, which its
    /// next request will be told.
    public mutating func holds(
        _ partitions: [Int32],
        _ member: UInt64,
        at time: UInt64,
        until: UInt64
    ) throws(Violation) {
        guard until > time else { return }
        for partition in partitions {
            if let other = holders[partition], other.member != member, other.until > time {
                throw Violation(
                    .memberExclusivity,
                    "partition \(partition) is given to member \(member), and member "
                        + "\(other.member) has not let it go"
                )
            }
            holders[partition] = Holder(member: member, until: until)
        }
    }

    public func isHeld(_ partition: Int32, at time: UInt64) -> Bool {
        holders[partition].map { $0.until > time } ?? false
    }

    /// The member consumes none of these any more, whoever knows.
    public mutating func letGo(_ partitions: [Int32], _ member: UInt64) {
        for partition in partitions where holders[partition]?.member == member {
            holders[partition] = nil
        }
    }
}
