internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// `WAIT` and `WAITAOF`, which ask the leaders of the tenant's durable partitions until enough replicas have synced.
///
/// A leader's commit index, when it is first asked, covers every write that the connection has had confirmed.
final class ReplicaWait {
    private unowned let client: ClientState
    private let isAOF: Bool
    private let wanted: (local: Int64, replicas: Int64)

    /// Nil if it waits for ever.
    var deadline: Instant?

    /// The index that each partition's replicas must have.
    private var targets: [GroupID: Int64] = [:]

    init(_ request: Request, of client: ClientState) throws(CommandError) {
        (self.client, isAOF) = (client, request.count == 4)
        wanted = (isAOF ? try request.integer(1) : 0, try request.integer(request.count - 2))
        guard (0...1).contains(wanted.local) else {
            throw CommandError("ERR value is out of range, value must between 0 and 1")
        }
        guard let timeout = request[request.count - 1].integer else {
            throw CommandError("ERR timeout is not an integer or out of range")
        }
        guard timeout >= 0 else { throw CommandError("ERR timeout is negative") }
        let now = client.front.node.now().instant
        deadline = (1..<1 << 42).contains(timeout) ? now + UInt64(timeout) * 1_000_000 : nil
    }

    func reply(local: Int64, replicas: Int64) -> ByteSlice {
        RESPWriter.encode { reply in
            if isAOF { reply.array(2) }
            for count in isAOF ? [local, replicas] : [replicas] { reply.integer(count) }
        }
    }

    /// Stops if the connection releases this object.
    func poll(_ completion: @escaping (ByteSlice) -> Void) {
        let (front, groups) = (client.front, groups())
        let words = (groups ?? []).map { Self.word([Int64($0.number), targets[$0] ?? 0]) }
        front.ask(BusFrame(verb: .replicas, words: words)) { [weak self] answers in
            guard let self else { return }
            let rows = answers.map { $0.decoded.elements.compactMap(\.integer) }
            // A former leader may answer too, with an older term.
            let states: [(local: Int64, replicas: Int64)] = (groups ?? []).map { group in
                let own = rows.filter { $0.count == 5 && $0[0] == group.number }
                guard let row = own.max(by: { $0[1] < $1[1] }) else { return (0, 0) }
                self.targets[group] = row[2]
                return (row[3], row[4])
            }
            let (local, replicas) = (
                states.map(\.local).min() ?? 0, states.map(\.replicas).min() ?? 0
            )
            let isOver = deadline.map { front.node.now().instant >= $0 } == true
            guard isOver || groups == [] || local >= wanted.local && replicas >= wanted.replicas
            else { return front.atNextTick { [weak self] in self?.poll(completion) } }
            completion(reply(local: local, replicas: replicas))
        }
    }

    /// For each group that the shard leads: its ID, term and target, and whether it and how many others have that.
    static func answer(_ question: BusFrame, on shard: Shard) -> [ByteSlice] {
        question.words.compactMap { word in
            let numbers = word.decoded.elements.compactMap(\.integer).map { UInt64(clamping: $0) }
            guard numbers.count == 2, case let group = GroupID(numbers[0]),
                shard.owner(of: group) == shard.id, shard.seekLeader(of: group)?.node == shard.node,
                let term = shard.servingTerm(group), let status = shard.status(group),
                let members = shard.members(group)
            else { return nil }
            let target = numbers[1] == 0 ? status.commitIndex : LogIndex(numbers[1])
            let count = Set(members.voters + members.outgoingVoters + members.learners).count {
                $0 != shard.node && shard.heldIndex(of: group, on: $0).map { $0 >= target } == true
            }
            let state = [group.number, term.number, target.number].map { Int64(clamping: $0) }
            return Self.word(state + [status.durableIndex >= target ? 1 : 0, Int64(count)])
        }
    }

    /// Nil until the tenant's rules are known.
    private func groups() -> [GroupID]? {
        guard let rules = client.rules, let image = client.front.context.shard.metadata,
            let tenant = image.tenancy[client.access.identity.tenant]
        else { return nil }
        return rules.all.compactMap(\.durable).flatMap(\.partitions).compactMap {
            image.keyspace(named: tenant.qualify($0.keyspaceName))?.group
        }
    }

    private static func word(_ numbers: [Int64]) -> ByteSlice {
        RESPWriter.encode { writer in
            writer.array(numbers.count)
            for number in numbers { writer.integer(number) }
        }
    }
}

extension Round {
    /// Whether a command writes a key that is not durable; one without keys has the home of the empty key.
    func writesToMemory(under rules: TenantRules) -> Bool {
        rules.hasMemory
            && calls.contains { call in
                guard let operation = call.operation, operation.isWrite else { return false }
                let key = operation.key ?? operation.keys.first
                return rules.home(of: key?.bytes ?? .empty, in: operation.database).prefix == nil
            }
    }
}
