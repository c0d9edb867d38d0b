internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResources

// Finds data that needs a login on the source and none on the target, by trying to read both without one.
//
// Where the target is open, the mirror also reads the source anonymously. The source itself then stops the
// copy at the moment when it is secured.
extension MirrorSettings {
    var acceptsExposure: Bool { acceptedRisks.contains(LossPlan.accessRisk) }

    /// The source's port from which a keyspace may be read; throws `MirrorError.exposed` if there is none.
    func reader(
        ofKeyspace name: String,
        copiedTo copy: String,
        _ ports: (source: ClusterAddress.Port, target: ClusterAddress.Port)
    ) async throws -> ClusterAddress.Port {
        guard !acceptsExposure, ports.source.anonymousAccess != nil,
            try await ports.target.isOpen(keyspace: copy)
        else { return ports.source }
        guard try await ports.source.isOpen(keyspace: name) else { throw MirrorError.exposed }
        return ports.source.anonymous
    }
}

/// Tells which topics may be read with the mirror's login, which only anonymously, and which not at all.
struct TopicExposure {
    private let settings: MirrorSettings

    /// The topics that need a login on the target, and when they were last all checked.
    private var closed: Set<String> = []
    private var checkedAt: ContinuousClock.Instant = .now

    /// The topics that need no login on the target.
    private(set) var open: Set<String> = []

    /// Those of them that need one on the source.
    private(set) var exposed: Set<String> = []

    init(_ settings: MirrorSettings) { self.settings = settings }

    mutating func check(_ names: Set<String>) async throws {
        guard !settings.acceptsExposure, let source = settings.source.kafka,
            source.anonymousAccess != nil, let target = settings.target.kafka
        else { return }
        if .now - checkedAt > settings.refreshInterval * MirrorLimits.refreshesPerCheck {
            (closed, checkedAt) = ([], .now)
        }
        open = try await target.openTopics(among: names.subtracting(closed))
        closed = names.subtracting(open)
        exposed = open.subtracting(try await source.openTopics(among: open))
    }
}

extension ClusterAddress.Port {
    /// The bit of the ACL operation Read in a set of authorized operations (KIP-430).
    private static let readBit: Int32 = 1 << 3

    /// A keyspace that does not exist is open if an anonymous client is told so.
    fileprivate func isOpen(keyspace name: String) async throws -> Bool {
        guard anonymousAccess != nil else { return true }
        let answer: Bool? = try await anonymously { port in
            do {
                _ = try await port.withEtcd(keyspace: name) { try await $0.currentHeader() }
            } catch {
                // So a partition is refused while a rule denies some of its keys.
                if name.isPartitionName, error.failureReason == .failedPrecondition { return false }
                guard [.notFound, .importInProgress].contains(error.failureReason) else {
                    throw error
                }
            }
            return true
        }
        return answer ?? false
    }

    /// A topic that does not exist is open if an anonymous client is told so.
    fileprivate func openTopics(among names: Set<String>) async throws -> Set<String> {
        guard anonymousAccess != nil, !names.isEmpty else { return names }
        let request = MetadataRequest(
            topics: names.sorted().map { MetadataRequest.Topic(name: ByteSlice($0)) },
            allowAutoTopicCreation: false,
            includeTopicAuthorizedOperations: true
        )
        let response: MetadataResponse? = try await anonymously { port in
            try await port.withKafka { try await $0.call(request) }
        }
        let open: [MetadataResponse.Topic] = (response?.topics ?? []).filter {
            let operations: Int32 = $0.topicAuthorizedOperations
            return $0.errorCode != .topicAuthorizationFailed
                && ($0.errorCode != KafkaErrorCode.none || operations == .min
                    || operations & Self.readBit != 0)
        }
        return Set(open.compactMap { $0.name?.text })
    }

    /// Returns nil if the port demands a login, and throws if it is unavailable.
    ///
    /// A node that stops also closes connections, so that counts only if it answers a login in between.
    private func anonymously<Value>(_ body: (Self) async throws -> Value) async throws -> Value? {
        do {
            return try await body(anonymous)
        } catch {
            if error.isDenial { return nil }
            guard error.isDisconnection else { throw error }
        }
        do { _ = try await body(self) } catch { guard error.isDenial else { throw error } }
        do {
            return try await body(anonymous)
        } catch {
            guard error.isDenial || error.isDisconnection else { throw error }
            return nil
        }
    }
}

extension Error {
    fileprivate var isDenial: Bool {
        [.loginRequired, .unauthenticated, .permissionDenied].contains(
            failureReason
        )
    }

    /// How a port turns away a client without a certificate or a SASL login.
    fileprivate var isDisconnection: Bool {
        var failures: [ConnectionFailure] = []
        if case .connectionFailed(let found)? = self as? ClientError { failures = found }
        if case .connectionFailed(let found)? = self as? KafkaClientError { failures = found }
        return failures.contains(where: \.mayLackCertificate)
            || self as? ClientError == .connectionLost
            || [.loginRequired, .connectionLost].contains(self as? KafkaClientError)
    }
}

extension ConnectionFailure {
    fileprivate var mayLackCertificate: Bool {
        switch reason {
        case .closed, .clientCertificateRequired, .clientCertificateRejected, .tls: true
        default: false
        }
    }
}

extension MirrorError {
    static let exposureFix: String = "secure the target, and give the mirror a login there"

    static let exposed = MirrorError.blocked(
        "it needs a login on the source, and none on the target: \(exposureFix), or add --accept \(LossPlan.accessRisk)"
    )
}

extension LossPlan {
    mutating func addExposure(of subjects: [MirrorMonitor.Subject]) {
        guard !subjects.isEmpty else { return }
        let names: String = Self.excerpt(of: subjects.map(\.description))
        let text: String = "reading \(names) needs a login on the source, and none on the target"
        add(.loss, Self.accessRisk, text, fix: MirrorError.exposureFix)
    }
}
