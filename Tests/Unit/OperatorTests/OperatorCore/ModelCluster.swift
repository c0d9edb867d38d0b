import FoundationEssentials
import MartletModel
import Testing

@testable import MartletOperator

/// Kubernetes, the Pods and Martlet, each of which takes a few steps to react to the planner.
///
/// The image `crashing` never starts, `hanging` never becomes ready, `lagging` never catches up, and
/// `next` supports a higher feature level.
struct ModelCluster {
    static let names = ClusterNames(ObjectKey("ns", "demo"), domain: "cluster.local")
    static let oldLevel = ClusterPlanner.issuingLevel
    static let nextLevel = oldLevel + 1

    var spec: [String: JSONValue] = [
        "replicas": 3, "image": "old", "storage": ["size": "1Gi"],
        "upgrade": ["canarySeconds": 10, "timeoutSeconds": 30, "finalize": "Automatic"],
    ]
    { didSet { decoded = nil } }
    var status = ClusterSpec.Status()
    var workload: Workload?
    var pods: [Int: PodState] = [:]
    var volumes: [Int: VolumeState] = [:]
    var report = ClusterReport()
    var authorities = Authority.allCases

    /// The nodes whose machine has failed.
    var failed: Set<Int> = []
    var actions: [ClusterPlan.Action] = []
    var holdsLevel = false

    /// If positive, two of this many reconciliations stop after one of their writes.
    private let crashPeriod: Int
    private var decoded: Cluster?
    private var controllerTemplate: PodTemplate?
    private var memberVolumes: [Int: String] = [:]
    private var joined: Set<Int> = []
    private var seconds = 0

    var ready: String? { status.conditions["Ready"]?.reason }
    var images: [String] { pods.sorted { $0.key < $1.key }.map(\.value.image) }

    /// Returns a healthy cluster.
    init(replicas: Int64 = 3, crashPeriod: Int = 0) throws {
        self.crashPeriod = crashPeriod
        spec["replicas"] = .integer(replicas)
        report.featureLevel = Self.oldLevel
        try run(seconds: 40)
        try #require(status.isReady)
        actions = []
    }

    mutating func run(seconds: Int) throws {
        for _ in 0..<seconds {
            try reconcile()
            advance()
        }
    }

    mutating func run(until isDone: (ModelCluster) -> Bool) throws {
        for _ in 0..<200 where !isDone(self) { try run(seconds: 1) }
        let isReached = isDone(self)
        try #require(isReached, "stuck at \(status.conditions)")
    }

    private mutating func reconcile() throws {
        let hasQuorum = pods.values.count(where: \.isReady) * 2 > report.members.count
        var observed = ClusterObservation(
            report: hasQuorum
                ? .success(report) : .failure(Outcome(.clusterUnavailable, "no quorum"))
        )
        (observed.workload, observed.pods, observed.volumes) = (workload, pods, volumes)
        observed.authorities = authorities
        observed.isWorkloadObserved = controllerTemplate == workload?.template
        var cluster: Cluster = try decoded ?? resource("ns/demo", .fields(spec))
        decoded = cluster
        cluster.status = status
        let now = Date(timeIntervalSince1970: Double(seconds))
        let plan = try ClusterPlanner.plan(cluster, observed, names: Self.names, now: now)
        let phase = crashPeriod > 0 ? seconds % crashPeriod : 2
        status = plan.status
        guard phase != 0 else { return }
        (workload, holdsLevel) = (plan.workload, plan.holdsFeatureLevel)
        guard phase != 1, let action = plan.action else { return }
        take(action)
    }

    private mutating func take(_ action: ClusterPlan.Action) {
        actions.append(action)
        func ordinal(_ id: String) -> Int { report.members.first { $0.value.id == id }?.key ?? -1 }
        switch action {
        case .deletePod(let node):
            let othersAreReady = pods.allSatisfy { $0.key == node || $0.value.isReady }
            #expect(pods[node]?.isReady == false || othersAreReady, "two nodes stopped at once")
            pods[node]?.isTerminating = true
            pods[node]?.isReady = false
        case .deleteVolume(let node):
            #expect(report.members[node] == nil || volumes[node]?.isLost == true, "data deleted")
            volumes[node]?.isTerminating = true
        case .expandVolume(let node, let size):
            volumes[node]?.requestedBytes = Quantity.parse(size) ?? 0
        case .removeMember(let id):
            let node = ordinal(id)
            report.members[node]?.isLeaving = true
        case .cancelRemoval(let id):
            let node = ordinal(id)
            report.members[node]?.isLeaving = false
        case .finalizeUpgrade: report.featureLevel = report.newestFeatureLevel
        }
    }

    private mutating func advance() {
        seconds += 1
        report.handovers = max(0, report.handovers - 1)
        for node in 0..<7 {
            advanceMember(node)
            advancePod(node)
        }
        if seconds % 2 == 0 { controllerTemplate = workload?.template }
        report.newestFeatureLevel = images.contains("next") ? Self.nextLevel : report.featureLevel
        report.canFinalize = images.allSatisfy { $0 == "next" }
        report.underReplicated = report.members.values.count { $0.inSyncReplicas < $0.replicas }
    }

    private mutating func advanceMember(_ node: Int) {
        guard var member = report.members[node] else { return }
        member.isDown = pods[node]?.isReady != true
        member.replicas = member.isLeaving ? member.replicas - 1 : 6
        member.inSyncReplicas =
            member.isDown || pods[node]?.image == "lagging" ? 0 : member.replicas
        report.members[node] = member.replicas > 0 ? member : nil
        if member.replicas == 0 { report.handovers = 3 }
    }

    private mutating func advancePod(_ node: Int) {
        let isWanted = node < workload?.replicas ?? 0
        guard var pod = pods[node] else {
            if volumes[node]?.isTerminating == true { volumes[node] = nil }
            guard isWanted, let template = controllerTemplate else { return }
            volumes[node] =
                volumes[node] ?? VolumeState(uid: "v\(seconds)", requestedBytes: 1 << 30)
            pods[node] = PodState(
                revision: template.revision,
                image: template.image,
                isReady: false
            )
            joined.remove(node)
            #expect(template.image != "next" || holdsLevel || report.featureLevel == Self.nextLevel)
            return
        }
        guard !pod.isTerminating else { return pods[node] = nil }
        if !isWanted {
            let hasData = report.members[node] != nil || report.handovers > 0
            #expect(!hasData, "a Pod was stopped before its data had moved")
            pod.isTerminating = true
        }
        let isRemoved = joined.contains(node) && report.members[node] == nil
        let crashes = pod.image == "crashing" || isRemoved || volumes[node]?.isLost == true
        if crashes { (pod.restarts, pod.problem) = (pod.restarts + 1, "CrashLoopBackOff") }
        pod.isReady = isWanted && !crashes && pod.image != "hanging" && !failed.contains(node)
        pods[node] = pod
        guard pod.isReady, joined.insert(node).inserted else { return }
        if report.members[node] == nil || memberVolumes[node] != volumes[node]?.uid {
            report.members[node] = ClusterReport.Member(id: "m\(node)-\(seconds)")
            memberVolumes[node] = volumes[node]?.uid
        }
    }
}
