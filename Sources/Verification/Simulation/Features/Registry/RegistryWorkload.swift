internal import HTTPTypes
internal import MartletCheckers
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletServices

/// Changes and reads the schema registry through several nodes at once, while its keyspace is compacted.
///
/// Clients work on the two newest subjects. After the faults they read every subject again.
final class RegistryWorkload: SimulationComponent, SimulatedFeature, NodeObserver {
    private struct Subject {
        var checker: SubjectChecker
        /// The latest version that a client has seen, at which deletions aim.
        var latest = 1
        /// The versions whose permanent deletion has been requested.
        var purged: Set<Int> = []
    }

    /// The first version that was seen with a schema ID.
    private struct Issue {
        let id: Int64
        let schema: SubjectChecker.Schema
        let subject: Int
        let version: Int
    }

    private static let clientCount = 4
    private static let timeout: UInt64 = 700_000_000

    let context: SimulationContext
    private let cluster: Cluster
    private var random: SeededGenerator
    /// By node index; nil while the node is down.
    private var ports: [SimulatedHTTP?]
    private var subjects: [Subject] = []
    private var issues: [Issue] = []
    /// The subjects that have not been read since the faults ended.
    private var unread: [Int] = []
    private var hasRegisteredAfterFaults = false
    private var activeClients = clientCount

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        cluster = host.cluster
        random = SeededGenerator(seed: context.options.seed, subsystem: "registry")
        ports = cluster.nodes.map { _ in nil }
    }

    func start() {
        for _ in 0..<Self.clientCount { continueClient() }
        compact()
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        let keyspaces = SystemKeyspaces(on: process.localNode)
        let registry = SchemaRegistry(keyspaces, parsedBytesMax: random.pick([10_000, 1 << 20]))
        ports[node.index] = SimulatedHTTP(registry, on: process, stop: keyspaces.stop)
    }

    func nodeStopped(_ node: SimulatedNode) { ports[node.index] = nil }

    func faultsEnded() { unread = Array(subjects.indices) }

    var unfinishedWork: String? {
        activeClients == 0 ? nil : "the schema registry does not serve its clients"
    }

    func checkResults() throws(Violation) {
        for subject in subjects { try subject.checker.check() }
    }

    private func continueClient() {
        schedule(after: random.clientPause(options.clientPause)) { [self] in
            guard !hasRegisteredAfterFaults || !unread.isEmpty else { return activeClients -= 1 }
            guard let node = cluster.reachableNodes.randomElement(using: &random),
                let port = ports[node.index]
            else { return continueClient() }
            while subjects.suffix(2).count(where: { !$0.checker.isFull }) < 2 {
                subjects.append(Subject(checker: SubjectChecker(name: "s\(subjects.count)")))
            }
            if let subject = unread.randomElement(using: &random) {
                call(.listVersions, on: subject, at: port)
            } else if random.happens(permille: 100), !issues.isEmpty {
                read(
                    random.pick(random.happens(permille: 500) ? issues : issues.suffix(1)),
                    at: port
                )
            } else {
                let subject = subjects.count - random.between(1...2)
                call(drawRequest(on: subject), on: subject, at: port)
            }
        }
    }

    private func drawRequest(on subject: Int) -> SubjectChecker.Request {
        switch random.below(20) {
        case 0..<6:
            // Neighbouring subjects share some schemas, and so their IDs.
            let width = random.below(SubjectChecker.Schema.types.count)
            return .register(
                SubjectChecker.Schema(width: width, variant: 2 * subject + random.below(3))
            )
        case 6..<13:
            let version = max(1, subjects[subject].latest - random.pick([0, 0, 0, 1]))
            let isPermanent = random.happens(permille: 600)
            if isPermanent { subjects[subject].purged.insert(version) }
            return .delete(version: version, isPermanent: isPermanent)
        case 13..<15: return .setLevel(random.pick(SubjectChecker.Level.allCases))
        case 15: return .setReadOnly(random.happens(permille: 200))
        default: return random.pick([.readLatest, .readLevel, .listVersions])
        }
    }

    private func call(_ request: SubjectChecker.Request, on subject: Int, at port: SimulatedHTTP) {
        let (method, path, body) = request.rest(on: subjects[subject].checker.name)
        port.send(method, path, body: body, timeout: Self.timeout) {
            [self, start = now, wasFaulty = isFaulty] response in
            let answer = try response.flatMap(request.answer)
            subjects[subject].checker.record(request, answer, from: start, to: now)
            switch (request, answer) {
            case (_, .version(let version, let schema)):
                let id = response?.body["id"]?.integer ?? 0
                try record(Issue(id: id, schema: schema, subject: subject, version: version))
                if !wasFaulty, !request.isRead { hasRegisteredAfterFaults = true }
            case (.listVersions, _?) where !wasFaulty: unread.removeAll { $0 == subject }
            case (.delete(_, isPermanent: true), .done): mark(.schemaPurged)
            case (_, .incompatible): mark(.schemaIncompatible)
            default: break
            }
            continueClient()
        }
    }

    private func record(_ issue: Issue) throws(Violation) {
        subjects[issue.subject].latest = issue.version
        guard let first = issues.first(where: { $0.id == issue.id }) else {
            mark(.schemaRegistered)
            return issues.append(issue)
        }
        guard first.schema == issue.schema else {
            throw Violation(.schemaIdentity, "one ID names two schemas: \(first) and \(issue)")
        }
    }

    private func read(_ issue: Issue, at port: SimulatedHTTP) {
        port.send(.get, "/schemas/ids/\(issue.id)", timeout: Self.timeout) { [self] response in
            continueClient()
            guard let (status, body) = response else { return }
            let isLost = status == 404 && !subjects[issue.subject].purged.contains(issue.version)
            if isLost || status == 200 && SubjectChecker.Schema(in: body) != issue.schema {
                throw Violation(.schemaIdentity, "\(issue) is read as \(body)")
            }
        }
    }

    /// Discards all history, so that a node that lags must reload its view.
    private func compact() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(500_000_000)) { self.compact() }
        guard let process = random.pick(cluster.nodes).process else { return }
        let keyspace = SystemKeyspace(.schemas, on: process.localNode)
        process.tasks.spawn { [self] in
            try? await keyspace.read(as: .maintenance(in: .default), from: "") { keys in
                let header = try await keys.call(RangeRequest(key: Lineage.key)).header
                try await keys.call(CompactionRequest(revision: header?.revision ?? 0))
                mark(.registryCompacted)
            }
        }
    }
}
