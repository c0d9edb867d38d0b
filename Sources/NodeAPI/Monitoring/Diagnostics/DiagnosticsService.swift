public import MartletController
public import MartletEnvironment
public import MartletFormats
internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime
internal import MartletOperations
internal import Synchronization

/// What a node's reports need from outside its shards.
public struct ReportSources: Sendable {
    public var nodeName: String
    public var timeline: EventTimeline
    public var settings: [SettingReport] = []
    public var board = ConditionBoard()

    /// Threads that only build reports, which matter most when the node's other workers are stuck or busy.
    public var workers: any Workers

    /// Describes the process and its machine, on a worker; the shards' state is added afterwards.
    public var host: @Sendable () -> HostReport = { HostReport() }

    /// Like `host`, but cheap enough for every traffic sample.
    public var process: @Sendable () -> TrafficSample.Process? = { nil }

    /// The process's CPU time; it is called on a shard, and must not block.
    public var cpuMicroseconds: @Sendable () -> UInt64 = { 0 }
    let history = TrafficHistory()

    public init(nodeName: String, timeline: EventTimeline, workers: any Workers) {
        self.nodeName = nodeName
        self.timeline = timeline
        self.workers = workers
    }
}

/// A node's entry point for collecting the reports of all members; it can be used from any thread.
public final class DiagnosticsService: Sendable {
    private typealias Poster = @Sendable (@escaping Router<DiagnosticsFront>.Message) -> Void

    private let sources: ReportSources

    /// Nil until the home shard has started.
    private let home = Mutex<Poster?>(nil)

    public init(_ sources: ReportSources) { self.sources = sources }

    /// The front that the node must register with its runtime.
    public var front: FrontFactory {
        { [self] context in
            let front = DiagnosticsFront(context, sources)
            if front.isHome {
                let poster = front.router.poster
                home.withLock { $0 = poster }
            }
            return front
        }
    }

    /// Asks every member, and calls `reply` once unless the node stops first.
    ///
    /// The reports are reduced to `tenant` unless it is nil. The reply is nil if too many collections run.
    public func collect(
        _ request: CollectReportsRequest,
        for tenant: TenantID?,
        reply: @escaping @Sendable (CollectReportsResponse?) -> Void
    ) {
        guard let post = home.withLock({ $0 }) else { return reply(nil) }
        let query = ReportQuery(sectionNames: request.sections, tenant: tenant)
        post { $0.collector.begin(query, peerQuery: query, reply: reply) }
    }

    /// Nil if the node has not started, or the task is cancelled.
    func observe() async -> LocalObservation? {
        guard let post = home.withLock({ $0 }) else { return nil }
        let (results, continuation) = AsyncStream.makeStream(of: LocalObservation.self)
        post { front in
            front.runInSteps(LocalObservation(front.context)) {
                $0.survey?.observe(DiagnosticsLimits.groupsPerStep, on: $1.shard) ?? true
            } completion: { front, observed in
                front.collector.begin(
                    ReportQuery(sectionNames: ClusterFacts.sections.map(\.rawValue), tenant: nil),
                    peerQuery: ReportQuery(sectionNames: [], tenant: nil)
                ) {
                    var complete = observed
                    complete.reports = $0
                    continuation.yield(complete)
                }
            }
        }
        return await results.first { _ in true }
    }
}
