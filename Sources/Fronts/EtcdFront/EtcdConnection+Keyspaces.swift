internal import Bytes
internal import Controller
internal import EtcdWire
internal import Groups
internal import HTTP2Wire
internal import Keyspace
internal import KeyspaceModel
internal import Model

// Which keyspace a call is about. A client says it with the header `martlet-keyspace`, or by the host
// that it connects to, `NAME.keyspace.…`, if it can set no headers, as etcdctl; the header goes first.
// Whoever says nothing is given the keyspace that a cluster begins with.
extension EtcdConnection {
    /// The group of the keyspace that the headers name.
    func namedGroup(for method: EtcdMethod, _ head: RequestHead) throws(GRPCStatus) -> GroupID {
        let header = http.currentHeader("martlet-keyspace")
        if head.keyspaceHeaderCount > 1,
            http.currentHeaders.contains(where: {
                $0.name == "martlet-keyspace" && $0.value != header
            })
        {
            throw ErrorMapping.conflictingKeyspaces
        }
        let name = header?.text ?? authority.flatMap(KeyspaceHost.init)?.keyspace
        let group = try front.group(named: name)
        let isOfKafkaUsers = method == .setUser || method == .listUsers || method == .deleteUser
        if isOfKafkaUsers, group != .defaultKeyspace { throw ErrorMapping.kafkaUsersInKeyspace }
        return group
    }

    /// The authority of the request whose headers are being delivered.
    var authority: String? {
        (http.currentHeader(":authority") ?? http.currentHeader("host"))?.text
    }

    /// The members, with client URLs that keep the caller in its keyspace.
    func members(for key: CallKey) -> [Member] {
        let cluster = front.cluster
        guard let host = calls[key]?.keyspaceAuthority.flatMap(KeyspaceHost.init) else {
            return cluster.messages
        }
        return host.rewriting(cluster, local: cluster.member(front.node)).messages
    }

    /// The state that a call is about; nil if its keyspace is no more.
    func machine(_ key: CallKey) -> KeyspaceMachine? {
        front.shard.keyspace(calls.group(of: key))
    }

    func header(_ key: CallKey, _ revision: Int64) -> ResponseHeader {
        front.header(revision, of: calls.group(of: key))
    }

    /// The header of an answer about what this node knows now.
    func header(_ key: CallKey) -> ResponseHeader {
        header(key, machine(key)?.keyspace.revision.number ?? 0)
    }

    /// Calls about keyspaces that are no more end.
    func end(_ groups: [GroupID]) {
        for place in calls.places {
            guard let key = calls.key(at: place), groups.contains(calls.group(of: key)) else {
                continue
            }
            end(key, ErrorMapping.keyspaceGone)
        }
    }
}

/// The Keyspaces service.
extension EtcdConnection {
    func serveCreateKeyspace(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: CreateKeyspaceRequest = decode(key, message) else { return }
        guard KeyspaceName.isSound(request.name) else {
            return fail(key, ErrorMapping.malformed(request.name))
        }
        change(key, .keyspaceCreated(request.name))
    }

    func serveDropKeyspace(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: DropKeyspaceRequest = decode(key, message) else { return }
        guard KeyspaceName.isSound(request.name) else {
            return fail(key, ErrorMapping.malformed(request.name))
        }
        change(key, .keyspaceDropped(request.name))
    }

    func change(_ key: CallKey, _ record: ClusterRecord) {
        guard let number else { return }
        calls[key]?.work = .changingMetadata
        front.shard.propose(record, for: Waiter(client: number, request: key.number))
        wantTurn()
    }

    /// The change was applied here, or refused.
    func changedMetadata(_ key: CallKey, _ result: CompletionResult) {
        switch result {
        case .metadataChanged(.keyspace(let keyspace)):
            answer(key, CreateKeyspaceResponse(keyspace: front.summary(of: keyspace)))
        case .metadataChanged(.keyspaceDropped): answer(key, DropKeyspaceResponse())
        case .metadataChanged(.user): answer(key, SetUserResponse())
        case .metadataChanged(.userDropped): answer(key, DeleteUserResponse())
        case .metadataChanged(.refused(let refusal)):
            fail(key, ErrorMapping.status(of: refusal))
        case .metadataChanged(.unchanged):
            // Only the default's creation changes nothing.
            let keyspace = KeyspaceRecord(name: KeyspaceName.ofDefault, group: .defaultKeyspace)
            fail(key, ErrorMapping.status(of: .nameTaken(keyspace)))
        case .refused(let refusal): fail(key, ErrorMapping.status(of: refusal))
        case .metadataChanged, .applied, .readable, .leadershipTransferred, .streams:
            return
        }
    }

    /// The leave to read the cluster's metadata has come.
    func answerKeyspaces(_ key: CallKey) {
        let keyspaces = front.shard.metadata?.keyspaces ?? []
        answerWhole(key, ListKeyspacesResponse(keyspaces: keyspaces.map { front.summary(of: $0) }))
    }
}

extension ErrorMapping {
    static let conflictingKeyspaces = GRPCStatus(
        .invalidArgument,
        "martlet: the request names more than one keyspace: send one martlet-keyspace header"
    )

    static let kafkaUsersInKeyspace = GRPCStatus(
        .invalidArgument,
        "martlet: Kafka users belong to the whole cluster: omit the keyspace, or manage the "
            + "keyspace's own users with etcdctl user"
    )
}

extension EtcdFront {
    /// The group of the keyspace `name`, or of the default keyspace if it is nil.
    func group(named name: String?) throws(GRPCStatus) -> GroupID {
        guard let name, name != KeyspaceName.ofDefault else { return .defaultKeyspace }
        guard KeyspaceName.isSound(name) else { throw ErrorMapping.malformed(name) }
        guard let keyspace = shard.metadata?.keyspace(named: name),
            shard.keyspace(keyspace.group) != nil
        else { throw ErrorMapping.unknown(keyspace: name) }
        return keyspace.group
    }

    func summary(of keyspace: KeyspaceRecord) -> KeyspaceSummary {
        let state = shard.keyspace(keyspace.group)?.keyspace
        return KeyspaceSummary(
            name: keyspace.name,
            group: keyspace.group.number,
            leader: shard.status(keyspace.group)?.leader?.number ?? 0,
            revision: state?.revision.number ?? 0,
            bytes: Int64(state?.byteCount ?? 0)
        )
    }
}
