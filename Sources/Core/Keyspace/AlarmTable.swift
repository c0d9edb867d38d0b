public import MartletModel

/// The active alarms, sorted by type and member ID, with cached flags for per-command checks.
public struct AlarmTable: Sendable, Equatable {
    public private(set) var members: [AlarmMember] = []

    /// Whether a NOSPACE alarm is active, which rejects commands that add data.
    public private(set) var isShortOfSpace = false

    /// Whether a CORRUPT alarm is active, which rejects writes.
    public private(set) var isCorrupt = false

    public init() {}

    public var isEmpty: Bool { members.isEmpty }

    /// Returns the alarms of `type`, or all alarms for `.none`.
    public func members(of type: AlarmType) -> [AlarmMember] {
        type == .none ? members : members.filter { $0.alarm == type }
    }

    public func contains(_ member: AlarmMember) -> Bool { members.contains(member) }

    mutating func insert(_ member: AlarmMember) {
        let index = members.firstIndex { Self.order($0) >= Self.order(member) }
        if let index, members[index] == member { return }
        members.insert(member, at: index ?? members.endIndex)
        note()
    }

    /// Removes an alarm and returns whether it was active.
    mutating func remove(_ member: AlarmMember) -> Bool {
        guard let index = members.firstIndex(of: member) else { return false }
        members.remove(at: index)
        note()
        return true
    }

    private mutating func note() {
        isShortOfSpace = members.contains { $0.alarm == .noSpace }
        isCorrupt = members.contains { $0.alarm == .corrupt }
    }

    static func order(_ member: AlarmMember) -> (Int32, UInt64) {
        (member.alarm.number, member.memberID)
    }
}
