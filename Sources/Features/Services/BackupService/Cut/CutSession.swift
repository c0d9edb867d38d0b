internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStreams
internal import Synchronization

/// One attempt at a cut, as its backup sees it: the instant's metadata, and the nodes that have the states.
struct CutSession: Sendable {
    /// The nodes that have let a request time out, so that their other groups fail at once.
    private final class SilentNodes: Sendable {
        let nodes = Mutex<Set<NodeID>>([])
    }

    /// A peer call's attempts last 2 s each.
    private static let attempts = 5
    private static let renewalInterval = Duration.seconds(10)

    private let cluster: ClusterAccess
    private let nodes: [NodeID]
    private let silent = SilentNodes()
    let token = Runtime.random(in: 0...UInt64.max)

    /// Nil unless it was read while all of `leaders` held their groups.
    private(set) var image: MetadataImage?
    private(set) var leaders: [GroupID: NodeID] = [:]

    /// Finds the nodes that answer, so that the others' groups need not wait for a silent one.
    init(_ cluster: ClusterAccess) async throws {
        self.cluster = cluster
        let image = try await cluster.metadata()
        let members = Set(image.members.map(\.id) + [cluster.nodeID]).sorted()
        let probe = CutRequest(token: token, step: .renew)
        let answers = try await members.concurrentMap(limit: members.count) { (node) -> Bool in
            if node == cluster.nodeID { return true }
            if await cluster.hasLost(node, onlyAsLeader: false) { return false }
            if await cluster.call(probe, at: node) != nil { return true }
            guard let record = image.node(node), record.level < .safeDefaults,
                await !cluster.hasLost(node, onlyAsLeader: false)
            else { return false }
            throw CLIError(
                failure: "no consistent backup can be taken during this upgrade",
                cause: "node \(record.name) runs an older version",
                fix: "upgrade the remaining nodes, and take the backup again"
            )
        }
        nodes = zip(members, answers).filter(\.1).map(\.0)
    }

    /// Holds all nodes, reads the metadata, and releases them; the first two steps get `limit` each.
    ///
    /// The instant of the cut is that of the read. A node that answers late has no part in it.
    mutating func take(limit: Duration) async throws {
        let (cluster, token) = (cluster, token)
        let hold = CutRequest.Step.hold(milliseconds: UInt16(limit * 2 / Duration.milliseconds(1)))
        let held = try await nodes.concurrentMap(limit: nodes.count) { (node) -> CutReport? in
            try await Runtime.withTimeout(limit) {
                await cluster.call(CutRequest(token: token, step: hold), at: node)
            }??.decoded(as: CutReport.self)
        }
        image = try? await Runtime.withTimeout(limit) { try await cluster.node.currentMetadata() }
        let released = await broadcast(.release, attempts: 2)
        var reports: [(node: NodeID, report: CutReport)] = []
        for (index, node) in nodes.enumerated() {
            guard let report = released[index]?.decoded(as: CutReport.self),
                report.nonce == held[index]?.nonce
            else { continue }
            reports.append((node, report))
        }
        leaders = CutReport.leaders(in: reports)
    }

    /// Runs `body` while the nodes keep the cut, and then frees it.
    func withRenewals<Value>(_ body: () async throws -> Value) async throws -> Value {
        let renewals = Runtime.task { [self] in
            while (try? await Runtime.sleep(for: Self.renewalInterval)) != nil {
                await broadcast(.renew, attempts: 2)
            }
        }
        defer {
            renewals.cancel()
            send(.close)
        }
        return try await body()
    }

    /// Does not wait; a lost request only keeps the states for longer.
    func send(_ step: CutRequest.Step) {
        let request = CutRequest(token: token, step: step)
        cluster.runtime.execute(on: .home) { [nodes] home in
            home.peers.call(request, atEach: nodes, attempts: Self.attempts) { _ in }
        }
    }

    /// - Throws: `Interference` if the group's state is lost or unreadable.
    func describe<Payload: PeerPayload>(
        _ group: GroupID,
        as role: KeyspaceAtCut.Role = .plain
    ) async throws -> Payload {
        let body = try await perform(.describe(group, role), for: group, within: .seconds(5))
        var reader = ByteReader(body)
        return try Payload(from: &reader)
    }

    /// Streams a keyspace's file or a coordinator's snapshot.
    ///
    /// - Throws: `Interference` if the group's state is lost or unreadable.
    func read(
        _ group: GroupID,
        committed: [ByteSlice]? = nil,
        within limit: Duration,
        _ receive: (ByteSlice) async throws -> Void
    ) async throws {
        for block: UInt64 in 0... {
            let step = CutRequest.Step.read(
                group,
                block: block,
                committed: block == 0 ? committed : nil
            )
            let bytes = try await perform(step, for: group, within: limit)
            if bytes.isEmpty { return }
            try await receive(bytes)
        }
    }

    /// - Throws: `Interference` if the state is lost.
    func state(ofCoordinator group: GroupID) async throws -> CoordinatorState {
        var assembler = CoordinatorAssembler()
        try await read(group, within: .seconds(5)) { block in
            var reader = ByteReader(block)
            while !reader.isAtEnd { try assembler.receive(reader.lengthPrefixed()) }
        }
        guard let state = assembler.state else { throw Interference("it is empty") }
        return state
    }

    private func perform(
        _ step: CutRequest.Step,
        for group: GroupID,
        within limit: Duration
    ) async throws -> ByteSlice {
        guard let node = leaders[group] else { throw Interference("it has no leader") }
        let (request, deadline) = (CutRequest(token: token, step: step), Runtime.now + limit)
        var pause = Duration.milliseconds(2)
        while silent.nodes.withLock({ !$0.contains(node) }) {
            let response = await cluster.call(request, at: node, attempts: Self.attempts)
            try Task.checkCancellation()
            switch response {
            case .done(let body): return body
            case .failed(let reason): throw Interference(reason)
            case .pending where Runtime.now < deadline: try await Runtime.sleep(for: pause)
            case .pending: throw Interference("its leader did not reach the cut in time")
            case nil: silent.nodes.withLock { _ = $0.insert(node) }
            }
            pause = min(pause * 2, .milliseconds(200))
        }
        throw Interference("its leader has stopped answering")
    }

    @discardableResult
    private func broadcast(_ step: CutRequest.Step, attempts: Int) async -> [CutRequest.Response?] {
        let request = CutRequest(token: token, step: step)
        return await cluster.onHomeShard { [nodes] home, reply in
            home.peers.call(request, atEach: nodes, attempts: attempts, completion: reply)
        } ?? nodes.map { _ in nil }
    }
}

extension ClusterAccess {
    fileprivate func call(
        _ request: CutRequest,
        at node: NodeID,
        attempts: Int = 1
    ) async -> CutRequest.Response? {
        await onHomeShard { home, reply in
            home.peers.call(request, at: node, attempts: attempts, completion: reply)
        } ?? nil
    }
}
