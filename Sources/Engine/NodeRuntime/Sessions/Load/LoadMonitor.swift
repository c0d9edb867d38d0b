public import MartletController
internal import MartletEnvironment
internal import MartletGroups
public import MartletModel

/// Measures a shard's load in intervals; on the control leader's home shard, it also collects the cluster's.
///
/// Reports are sent once, and the nodes' intervals are not aligned. The history's median absorbs both.
public final class LoadMonitor {
    /// A group is left out of reports below this fraction of `BalancerSettings.minLoad`.
    private static let negligibleDivisor = 4_096

    public let keys = HotKeySampler()

    /// Empty unless this shard leads the control group.
    public var history = LoadHistory()

    private let shard: Shard
    private let peers: PeerRPC
    private let clock: any Clock
    private var settings = (values: BalancerSettings(), metadataVersion: UInt64.max)
    private var intervalStart: Instant?

    /// By front.
    private var meters: [RateMeter] = []
    private var wasIdle = true

    /// The control group's term to which `history` belongs.
    private var term: Term?

    /// The latest report of each busy shard in the cluster.
    private var received: [(node: NodeID, report: RateReport, at: Instant)] = []

    init(shard: Shard, peers: PeerRPC, clock: any Clock) {
        self.shard = shard
        self.peers = peers
        self.clock = clock
        peers.handle(RateReport.self) { [self] in receive($0, from: $1) }
    }

    /// At the end of an interval, returns a report for the home shard to ``submit(_:)``.
    ///
    /// An idle shard reports once, and then not until it has traffic again.
    public func tick(at now: Instant, fronts: [any ProtocolFront]) -> RateReport? {
        if settings.metadataVersion != shard.metadataVersion, let image = shard.metadata {
            settings = (BalancerSettings(image), shard.metadataVersion)
        }
        if shard.id == .home, term != shard.servingTerm(.control) {
            (term, history, received) = (shard.servingTerm(.control), LoadHistory(), [])
        }
        if intervalStart == nil { intervalStart = now }
        let elapsed = Self.milliseconds(from: intervalStart ?? now, to: now)
        guard elapsed >= settings.values.loadIntervalMilliseconds, let image = shard.metadata else {
            return nil
        }
        intervalStart = now
        keys.endInterval(milliseconds: elapsed, minLoad: settings.values.minLoad)
        if term != nil {
            received.removeAll { Self.milliseconds(from: $0.at, to: now) > 2 * elapsed }
            history.record(received.map(\.report.rates))
            history.defaultKeyspaceLeader = shard.leader(of: .defaultKeyspace)?.node
        }
        if meters.isEmpty { meters = fronts.map { _ in RateMeter() } }
        let rates = fronts.indices.flatMap { front in
            meters[front].measure(fronts[front].traffic, milliseconds: elapsed) {
                image.partition(of: $0) == nil
            }
        }.filter { $0.total > settings.values.minLoad / Self.negligibleDivisor }
        defer { wasIdle = rates.isEmpty }
        return wasIdle && rates.isEmpty ? nil : RateReport(shard: shard.id, rates)
    }

    /// Passes a report of this node to the control leader.
    public func submit(_ report: RateReport) {
        guard let leader = shard.leader(of: .control)?.node
        else { return }
        if leader == shard.node {
            receive(report, from: leader)
        } else {
            peers.send(report, to: leader)
        }
    }

    private func receive(_ report: RateReport, from node: NodeID) {
        guard term != nil else { return }
        received.removeAll { $0.node == node && $0.report.shard == report.shard }
        received.append((node, report, clock.now))
    }

    private static func milliseconds(from start: Instant, to end: Instant) -> Int {
        Int((max(start, end).number - start.number) / 1_000_000)
    }
}
