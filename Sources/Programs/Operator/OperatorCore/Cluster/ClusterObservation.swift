internal import MartletModel

/// What the operator wants of a StatefulSet.
///
/// It is stored in an annotation of the StatefulSet, so the two change together, and an edit of the
/// StatefulSet's spec is reverted instead of being taken for a decision.
public struct Workload: Codable, Sendable, Equatable {
    public var replicas: Int

    /// New Pods start with this template.
    public var template: PodTemplate

    /// The last template that was healthy on all nodes; nil until the cluster has been.
    public var stable: PodTemplate?

    /// As it was at the creation, because a StatefulSet's claim templates are immutable.
    public var storage: ClusterSpec.Storage

    /// The UID of the claim of a node that was scaled away, until it has been deleted.
    public var retiredVolume: String?

    /// Returns nil if the StatefulSet has no valid annotation.
    public static func stored(in set: StatefulSet) -> Workload? {
        set.metadata.annotations?[Marks.workload].flatMap {
            try? BoundedDecoder().decode(Workload.self, from: $0.utf8)
        }
    }
}

/// A cluster as Kubernetes and Martlet report it; nodes are identified by their Pod's ordinal.
public struct ClusterObservation: Sendable {
    /// Nil if there is no StatefulSet.
    public var workload: Workload?

    /// Whether the StatefulSet controller has seen the current template, and so would use it.
    public var isWorkloadObserved = true
    public var pods: [Int: PodState] = [:]
    public var volumes: [Int: VolumeState] = [:]

    /// The CAs with which the nodes issue certificates: those for which the user has not given one.
    public var authorities = Authority.allCases

    /// A linearizable view, or why there is none.
    public var report: Result<ClusterReport, Outcome>

    public init(report: Result<ClusterReport, Outcome>) { self.report = report }

    var health: ClusterReport? { try? report.get() }

    /// Nil if the cluster has a quorum and every group has a leader, and otherwise the problem.
    var unavailability: String? {
        switch report {
        case .failure(let outcome): outcome.message
        case .success(let health):
            health.leaderless > 0 ? "\(health.leaderless) groups have no leader" : nil
        }
    }

    /// The nodes to ask for the report.
    ///
    /// A node that was just upgraded answers alone, so a version with a broken admin API fails its check.
    public func contacts(for status: ClusterSpec.Status) -> [Int] {
        if let rollout = status.rollout, let pod = pods[rollout.node], pod.isReady,
            pod.revision == rollout.revision
        {
            return [rollout.node]
        }
        return (0..<(workload?.replicas ?? 0)).filter {
            pods[$0]?.isReady == true && $0 != status.removal?.node
        }
    }
}

public struct PodState: Sendable, Equatable {
    public var revision: String
    public var image: String
    public var isReady = true
    public var isTerminating = false
    public var restarts = 0

    /// Why the node is not running, such as `CrashLoopBackOff`; nil if it is running or starting.
    public var problem: String?
}

extension PodState {
    public init(_ pod: Pod) {
        let container = pod.status?.containerStatuses?.first { $0.name == PodTemplate.container }
        let conditions = pod.status?.conditions ?? []
        let waiting = container?.state?["waiting"]?.reason
        self.init(
            revision: pod.metadata.annotations?[Marks.revision] ?? "",
            image: pod.metadata.annotations?[Marks.image] ?? "",
            isReady: !pod.isDeleting
                && conditions.contains { $0.type == "Ready" && $0.status == "True" },
            isTerminating: pod.isDeleting,
            restarts: container?.restartCount ?? 0,
            problem: (["ContainerCreating", "PodInitializing"].contains(waiting) ? nil : waiting)
                ?? container?.state?["terminated"].map { $0.reason ?? "Terminated" }
                ?? conditions.first { $0.type == "PodScheduled" && $0.status == "False" }?.reason
        )
    }
}

public struct VolumeState: Sendable, Equatable {
    public var uid: String
    public var requestedBytes: UInt64

    /// Its PersistentVolume no longer exists.
    public var isLost = false
    public var isBound = true
    public var isTerminating = false
}

extension VolumeState {
    public init(_ claim: PersistentVolumeClaim) {
        self.init(
            uid: claim.metadata.uid ?? "",
            requestedBytes: claim.spec.resources?.requests?["storage"].flatMap(Quantity.parse)
                ?? .max,
            isLost: claim.status?.phase == "Lost",
            isBound: claim.status?.phase == "Bound",
            isTerminating: claim.isDeleting
        )
    }
}

/// The members and their health, from the admin API.
public struct ClusterReport: Sendable {
    public struct Member: Sendable {
        public var id: String
        public var isDown = false
        public var isLearner = false
        public var isLeaving = false
        public var isSafeToStop = true
        public var replicas = 0
        public var inSyncReplicas = 0

        public init(id: String) { self.id = id }
    }

    public var members: [Int: Member] = [:]
    public var leaderless = 0
    public var underReplicated = 0

    /// The replicas and votes that removed members still have to hand over.
    public var handovers = 0
    public var moves = 0
    public var featureLevel = 0
    public var newestFeatureLevel = 0

    /// Whether every node supports `newestFeatureLevel`.
    public var canFinalize = false

    public init() {}
}
