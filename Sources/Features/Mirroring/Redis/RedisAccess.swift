internal import MartletClientCore
internal import MartletFormats
internal import MartletModel
internal import MartletResources

/// Keeps the writes of a Redis server that needs a login from reaching a target that needs none.
///
/// A replica's link outlasts a new password, so each write waits until an anonymous client has seen its offset.
struct RedisExposure {
    /// The least time between two anonymous connections to the source.
    private static let probeInterval: Duration = .milliseconds(100)

    private let ports: (source: RedisPort, target: RedisPort)
    private let isAccepted: Bool
    private let checkInterval: Duration

    /// Until when the target is taken to need a login.
    private var closedUntil: ContinuousClock.Instant = .now

    /// The source's offset when it last answered without a login, and the time of the next probe.
    private var openOffset: Int64 = -1
    private var nextProbe: ContinuousClock.Instant = .now

    init(
        from source: RedisPort,
        to target: RedisPort,
        accepting risks: [String],
        every interval: Duration = .zero
    ) {
        (ports, isAccepted, checkInterval) = (
            (source, target), risks.contains(LossPlan.accessRisk), interval
        )
    }

    /// Throws `MirrorError.exposed` unless the target may have the source's writes up to `offset`.
    mutating func check(through offset: Int64) async throws {
        guard !isAccepted, offset > openOffset, .now >= closedUntil else { return }
        try await Task.sleep(until: nextProbe)
        nextProbe = .now + Self.probeInterval
        guard try await ports.target.anonymousConnection() != nil else {
            return closedUntil = .now + checkInterval
        }
        guard let connection = try await ports.source.anonymousConnection() else {
            throw MirrorError.exposed
        }
        openOffset = try await RedisSourceState(connection).offset
    }
}

extension RedisPort {
    /// Nil if reading a key needs a login.
    fileprivate func anonymousConnection() async throws -> RedisConnection? {
        let access: ClientAccess = anonymousAccess ?? self.access()
        let port = RedisPort(role, endpoints: endpoints) { access }
        for isLast in [false, true] {
            do {
                let connection = try await RedisConnection(port)
                try await connection.call([["EXISTS", RedisCopy.key]])
                return connection
            } catch let error as RedisError {
                if case .rejected = error.reason {
                    guard !error.isOutage else { throw error }
                    return nil
                }
                // A port that wants a certificate closes the connection, and so does a node that stops.
                if isLast, anonymousAccess != nil { return nil }
                _ = try await RedisConnection(self)
                if isLast { throw error }
            }
        }
        return nil
    }
}

extension LossPlan {
    /// Adds what a mirror of a Redis server leaves out: its users, and its need for a login.
    mutating func addOmissions(
        from source: RedisPort,
        to target: RedisPort,
        accepting risks: [String]
    ) async throws {
        do {
            var exposure = RedisExposure(from: source, to: target, accepting: risks)
            try await exposure.check(through: 0)
        } catch let error as MirrorError where error == .exposed {
            addExposure(of: [RedisMirror.subject])
        }
        switch try await RedisConnection(source).replies(to: [["ACL", "USERS"]])[0] {
        case .error(let text) where RedisErrorCode(of: text) == .permissionDenied:
            add(.users, unknownBecause: text)
        case let reply:
            let names: [String] = reply.elements.compactMap { $0.bytes?.text }
                .filter { $0 != "default" && $0 != source.access().user?.name }
            add(.users, lacking: names.map { "the rules of user \($0)" })
        }
        accept(risks)
    }
}
