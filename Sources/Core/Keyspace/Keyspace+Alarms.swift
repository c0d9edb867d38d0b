public import MartletModel

/// Implements etcd's alarms.
///
/// Alarms change only through the log, so all replicas reject the same commands. Local
/// measurements, such as quota usage, only trigger proposals.
extension Keyspace {
    /// Lists, raises or disarms alarms; disarming must match both member and type.
    mutating func alarm(_ request: AlarmRequest) throws(KeyspaceError) -> AlarmResponse {
        let member = AlarmMember(memberID: request.memberID, alarm: request.alarm)
        var response = AlarmResponse(header: header)
        switch request.action {
        case .get: response.alarms = alarms.members(of: request.alarm)
        case .activate:
            guard Self.isAlarm(request.alarm) else { break }
            guard alarms.contains(member) || alarms.members.count < KeyspaceLimits.alarmsMax else {
                throw .tooManyAlarms
            }
            alarms.insert(member)
            response.alarms = [member]
        case .deactivate:
            if alarms.remove(member) { response.alarms = [member] }
        case .unrecognized: break
        }
        return response
    }

    /// etcd 3.5.1 panics where a client raises an alarm that it does not know; here nothing happens.
    private static func isAlarm(_ type: AlarmType) -> Bool { type == .noSpace || type == .corrupt }

    /// Throws `noSpace` or `corrupt` if an alarm forbids the command.
    ///
    /// As in etcd, leases can still be renewed.
    func refuseAlarmed(_ command: KeyspaceCommand) throws(KeyspaceError) {
        switch command {
        case .put:
            if alarms.isCorrupt { throw .corrupt }
            if alarms.isShortOfSpace { throw .noSpace }
        case .txn(let request), .mirrorTxn(let request):
            if alarms.isCorrupt { throw .corrupt }
            if alarms.isShortOfSpace, Self.cost(of: request) > 0 { throw .noSpace }
        case .leaseGrant:
            if alarms.isCorrupt { throw .corrupt }
            if alarms.isShortOfSpace { throw .noSpace }
        case .importKeyspace(let request), .restoreKeyspace(let request),
            .mirrorImport(let request):
            if alarms.isCorrupt { throw .corrupt }
            if alarms.isShortOfSpace, Self.cost(of: request) > 0 { throw .noSpace }
        case .deleteRange, .compact, .expireHistory, .leaseRevoke, .replaceKeyspace, .writeRows,
            .revert:
            if alarms.isCorrupt { throw .corrupt }
        case .leaseKeepAlive, .expireLeases, .advanceTime, .useValueFiles, .alarm, .changeAccess:
            return
        }
    }

    /// Takes the alarms of a snapshot.
    public mutating func restore(_ members: [AlarmMember]) throws(KeyspaceError) {
        guard members.count <= KeyspaceLimits.alarmsMax else { throw .malformedSnapshot }
        for member in members {
            guard Self.isAlarm(member.alarm), !alarms.contains(member) else {
                throw .malformedSnapshot
            }
            alarms.insert(member)
        }
    }
}
