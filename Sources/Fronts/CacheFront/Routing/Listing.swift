internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// A command on all keys of a tenant, outside a transaction; it visits the durable prefixes, and then the memory.
struct Listing {
    typealias Completion = (UnitOutcome) -> Void

    /// `RANDOMKEY` scans in pages of this size, until it has this many keys to choose from.
    private static let sampling = (pageSize: 1_000, candidates: 64)

    private var batch: Batch
    private let routing: Routing
    private let access: SessionAccess
    private let front: CacheFront
    private var operation: Operation { batch.operations[0] }
    private var prefixes: [DurablePrefix] { routing.rules.durable.map(\.prefix) }

    init(_ batch: Batch, by routing: Routing, for access: SessionAccess, on front: CacheFront) {
        (self.batch, self.routing, self.access, self.front) = (batch, routing, access, front)
        self.batch.reach = .all
    }

    func run(_ completion: @escaping Completion) {
        let request = operation.request
        do throws(CommandError) {
            switch operation.command {
            case .scan: try scan(ScanPlan(request), completion)
            case .keys:
                visit(.keys(try ScanOptions.pattern(request[1])), completion) {
                    durable,
                    memory,
                    reply in
                    reply.bulks(visible(durable.elements + memory.elements))
                }
            case .dbsize:
                visit(.count, completion) { durable, memory, reply in
                    reply.integer((durable.elements.first?.integer ?? 0) + (memory.integer ?? 0))
                }
            case .flushdb, .flushall:
                visit(.clear(isAllDatabases: operation.command == .flushall), completion) {
                    _,
                    _,
                    reply in reply.ok()
                }
            default: askEveryHome(completion)
            }
        } catch {
            completion(.failed(error))
        }
    }

    private func visit(
        _ query: DurableListing.Query,
        _ completion: @escaping Completion,
        merge: @escaping (Reply, Reply, inout RESPWriter) -> Void
    ) {
        list(query, completion) { durable in
            askMemory(operation, completion) { memory in
                answer(completion) { merge(durable, memory, &$0) }
            }
        }
    }

    private func scan(_ plan: ScanPlan, _ completion: @escaping Completion) {
        func finish(_ cursor: ByteSlice, _ keys: [Reply]) {
            answer(completion) { reply in
                reply.array(2)
                reply.bulk(cursor)
                reply.bulks(visible(keys))
            }
        }
        let tag = ScanPlan.tag(ofLayout: routing.rules.layout.number)
        func scanMemory(by operation: Operation, after keys: [Reply]) {
            askMemory(operation, completion) {
                let next = UInt64($0.elements.first?.bytes?.text ?? "") ?? 0
                finish(
                    ByteSlice(String(next == 0 ? 0 : next | tag)),
                    keys + ($0.elements.last?.elements ?? [])
                )
            }
        }
        let isDurable = DurableListing.includes(cursor: plan.cursor)
        guard isDurable || plan.tag != tag else { return scanMemory(by: operation, after: []) }
        list(.scan(plan.options, cursor: isDurable ? plan.cursor : 0), completion) { page in
            let (next, keys) = (
                page.elements.first?.integer ?? 0, page.elements.last?.elements ?? []
            )
            guard next == 0 else { return finish(ByteSlice(String(next)), keys) }
            let arguments = ["0"] + operation.request.arguments.dropFirst(2)
            scanMemory(
                by: Operation(.scan, database: operation.database, arguments: arguments),
                after: keys
            )
        }
    }

    /// Answers `RANDOMKEY`, or `usage` with the name of each home's keyspace, if it has one, and its `HomeUsage`.
    private func askEveryHome(_ completion: @escaping Completion) {
        let homes: [DurablePartition?] =
            prefixes.flatMap(\.partitions) + (routing.rules.hasMemory ? [nil] : [])
        let collector = ResultCollector<BatchResult>(count: homes.count) { results in
            let replies = results.compactMap(\.separateReplies.first)
            guard replies.count == homes.count else {
                return completion(.init(rejectedWith: results))
            }
            if let error = replies.first(where: \.isErrorReply) {
                return completion(.replies([error]))
            }
            guard operation.command == .usage else {
                let drawn = replies.map(\.decoded)
                let keys = visible(drawn)
                return keys.isEmpty && drawn.contains { $0.bytes != nil }
                    ? sampleVisibleKeys(from: "0", found: [], completion)
                    : answer(withOneOf: keys, completion)
            }
            answer(completion) { reply in
                reply.array(2 * homes.count)
                for (home, usage) in zip(homes, replies) {
                    reply.text(home?.keyspaceName ?? "")
                    reply.encoded(usage)
                }
            }
        }
        for (index, home) in homes.enumerated() {
            var batch = batch
            batch.durable = home.map { DurableStep(.execute, in: $0) }
            if home != nil { batch.rules = routing.rules.layout.number }
            let receive = { collector.set($0, at: index) }
            home == nil
                ? front.submit(batch, to: routing.owner, completion: receive)
                : front.submitToPartition(batch, completion: receive)
        }
    }

    /// Answers `RANDOMKEY` when the homes have drawn only keys that the caller may not see.
    private func sampleVisibleKeys(
        from cursor: ByteSlice,
        found: [ByteSlice],
        _ completion: @escaping Completion
    ) {
        var page = self
        let arguments: [ByteSlice] = [cursor, "COUNT", ByteSlice(String(Self.sampling.pageSize))]
        page.batch.operations = [
            Operation(.scan, database: operation.database, arguments: arguments)
        ]
        page.run { outcome in
            guard case .replies(let replies) = outcome, !replies[0].isErrorReply else {
                return completion(outcome)
            }
            let parts = replies[0].decoded.elements
            let keys = found + (parts.last?.elements.compactMap(\.bytes) ?? [])
            guard let next = parts.first?.bytes, next != "0", keys.count < Self.sampling.candidates
            else { return answer(withOneOf: keys, completion) }
            sampleVisibleKeys(from: next, found: keys, completion)
        }
    }

    private func answer(withOneOf keys: [ByteSlice], _ completion: @escaping Completion) {
        let key = keys.isEmpty ? nil : keys[Int(front.context.random.next() % UInt64(keys.count))]
        answer(completion) { $0.bulk(key) }
    }

    private func list(
        _ query: DurableListing.Query,
        _ completion: @escaping Completion,
        then next: @escaping (Reply) -> Void
    ) {
        front.drive(
            DurableListing(
                query,
                in: prefixes,
                database: operation.database,
                of: batch.tenant,
                layout: routing.rules.layout.number,
                allowance: batch.allowance,
                replyBytesMax: front.node.settings.replyBytesMax
            )
        ) { outcome in
            guard case .replies(let replies) = outcome else { return completion(outcome) }
            next(replies[0].decoded)
        }
    }

    private func askMemory(
        _ operation: Operation,
        _ completion: @escaping Completion,
        then next: @escaping (Reply) -> Void
    ) {
        guard routing.rules.hasMemory else { return next(.null) }
        var batch = batch
        batch.operations = [operation]
        front.submit(batch, to: routing.owner) { result in
            guard let reply = result.separateReplies.first else {
                return completion(result == .unknown ? .unknown : .init(rejectedWith: [result]))
            }
            reply.isErrorReply ? completion(.replies([reply])) : next(reply.decoded)
        }
    }

    private func visible(_ keys: [Reply]) -> [ByteSlice] {
        keys.compactMap(\.bytes).filter {
            access.mayList($0, in: operation.database, under: routing.rules)
        }
    }

    private func answer(_ completion: Completion, _ write: (inout RESPWriter) -> Void) {
        let reply = RESPWriter.encode(batch.version, write)
        completion(
            reply.count > front.node.settings.replyBytesMax
                ? .failed(.replyTooLarge) : .replies([reply])
        )
    }
}
