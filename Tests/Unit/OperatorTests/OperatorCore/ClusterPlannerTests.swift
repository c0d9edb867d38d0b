import FoundationEssentials
import MartletModel
import Testing

@testable import MartletOperator

/// The arguments are the periods of the operator's crashes; the model checks safety at every step.
@Suite struct ClusterPlannerTests {
    private func restarts(_ model: ModelCluster) -> [Int] {
        model.actions.compactMap { if case .deletePod(let node) = $0 { node } else { nil } }
    }

    @Test(arguments: [0, 3, 4, 5]) func scalingMovesDataFirst(period: Int) throws {
        var model = try ModelCluster(crashPeriod: period)
        model.spec["replicas"] = 5
        try model.run { $0.ready == "ScalingUp" }
        try model.run { $0.ready != "ScalingUp" }
        #expect(model.status.isReady && model.report.members.count == 5)
        model.spec["replicas"] = 3
        try model.run { $0.status.isReady && $0.volumes.count == 3 }
        #expect(model.report.members.keys.sorted() == [0, 1, 2])
        #expect(restarts(model) == [])
    }

    @Test(arguments: [0, 3], [1, 3, 5, 6, 7, 9, 11, 13])
    func aScaleDownCanBeRevertedAtAnyTime(period: Int, seconds: Int) throws {
        var model = try ModelCluster(replicas: 4, crashPeriod: period)
        model.spec["replicas"] = 3
        try model.run(seconds: seconds)
        model.spec["replicas"] = 4
        try model.run(seconds: 40)
        #expect(model.status.isReady && model.status.removal == nil)
        #expect(model.report.members.count == 4)
    }

    @Test func aNodeIsRemovedOnlyWhileThoseThatStayAreHealthy() throws {
        var model = try ModelCluster(replicas: 4)
        model.failed = [1]
        try model.run(seconds: 2)
        model.spec["replicas"] = 3
        try model.run(seconds: 20)
        #expect(model.actions == [])
        model.failed = [3]
        try model.run { $0.status.isReady && $0.pods.count == 3 }
    }

    @Test(arguments: [0, 3, 4, 5]) func anUpgradeStartsWithACanaryAndIsFinalized(period: Int) throws
    {
        var model = try ModelCluster(crashPeriod: period)
        model.spec["image"] = "next"
        try model.run { $0.status.rollout?.healthySince != nil }
        try model.run(seconds: 8)
        #expect(model.images == ["old", "old", "next"])
        try model.run { $0.status.isReady && !$0.holdsLevel }
        #expect(restarts(model) == [2, 1, 0])
        #expect(model.actions.last == .finalizeUpgrade && model.status.image == "next")
    }

    @Test func manualFinalizationKeepsTheLevelHeld() throws {
        var model = try ModelCluster()
        model.spec["image"] = "next"
        model.spec["upgrade"] = ["canarySeconds": 0, "timeoutSeconds": 30, "finalize": "Manual"]
        try model.run(seconds: 60)
        #expect(model.status.isReady && model.holdsLevel)
        #expect(model.report.featureLevel == ModelCluster.oldLevel)
    }

    @Test(arguments: [0, 3, 4, 5], ["crashing", "hanging", "lagging"])
    func aFailedCanaryIsRolledBackAndNotTriedAgain(period: Int, image: String) throws {
        var model = try ModelCluster(crashPeriod: period)
        model.spec["image"] = .string(image)
        try model.run(seconds: 120)
        #expect(restarts(model) == [2, 2] && model.images == ["old", "old", "old"])
        #expect(
            model.ready == "RolledBack" && model.status.conditions["RolledBack"]?.isTrue == true
        )
        model.spec["replicas"] = 4
        try model.run { $0.report.members.count == 4 }
        #expect(model.images[3] == "old")
        model.spec["image"] = "old"
        try model.run { $0.status.isReady }
        #expect(model.status.conditions["RolledBack"]?.isTrue == false)
    }

    @Test func aFailureAfterTheCanaryRollsBackEveryUpgradedNode() throws {
        var model = try ModelCluster()
        model.spec["image"] = "next"
        try model.run { $0.images == ["old", "next", "next"] }
        model.pods[1]?.restarts = RolloutPlanner.restartsMax
        try model.run { $0.ready == "RolledBack" }
        #expect(model.images.allSatisfy { $0 == "old" })
        #expect(model.report.featureLevel == ModelCluster.oldLevel)
        #expect(!restarts(model).contains(0))
    }

    @Test func anImageThatCannotRenewCertificatesIsReportedUntilItIsUpgraded() throws {
        var model = try ModelCluster()
        model.report.featureLevel = ClusterPlanner.issuingLevel - 1
        try model.run(seconds: 5)
        #expect(model.ready == "ImageOutdated" && model.actions == [])
        #expect(model.status.conditions["Available"]?.isTrue == true)
        model.spec["replicas"] = 4
        try model.run { $0.report.members.count == 4 && $0.ready == "ImageOutdated" }
        model.spec["image"] = "next"
        try model.run { $0.status.isReady }
        #expect(model.status.image == "next")
    }

    @Test func givenCertificatesNeedNeitherTheCAsNorANewImage() throws {
        var model = try ModelCluster()
        #expect(model.workload?.template.content.sortedText.contains("demo-ca") == true)
        model.authorities = []
        model.report.featureLevel = ClusterPlanner.issuingLevel - 1
        try model.run(seconds: 120)
        #expect(model.status.isReady && restarts(model) == [2, 1, 0])
        #expect(model.workload?.template.content.sortedText.contains("demo-ca") == false)
    }

    @Test func anUpgradeWaitsForAHealthyCluster() throws {
        var model = try ModelCluster()
        model.failed = [0]
        try model.run(seconds: 2)
        model.spec["image"] = "next"
        try model.run(seconds: 100)
        #expect(model.ready == "UpgradeBlocked" && model.actions == [])
        #expect(model.workload?.template.image == "old")
        model.failed = []
        try model.run { $0.status.image == "next" }
    }

    @Test func aTopicWithOneReplicaDoesNotBlockAnUpgrade() throws {
        var model = try ModelCluster()
        model.report.members[2]?.isSafeToStop = false
        model.spec["image"] = "next"
        try model.run { $0.status.image == "next" }
    }

    @Test func aClusterThatCannotStartTakesAFix() throws {
        var model = try ModelCluster()
        for node in 0..<3 { model.pods[node]?.image = "crashing" }
        try model.run(seconds: 5)
        model.spec["resources"] = ["limits": ["memory": "8Gi"]]
        try model.run { $0.status.isReady }
        #expect(restarts(model).sorted() == [0, 1, 2])
    }

    @Test(arguments: [0, 3, 4]) func aLostVolumeIsReplaced(period: Int) throws {
        var model = try ModelCluster(crashPeriod: period)
        let old = model.report.members[1]?.id
        model.volumes[1]?.isLost = true
        try model.run { $0.status.isReady && $0.report.members[1]?.id != old }
        #expect(model.actions == [.deleteVolume(1), .deletePod(1)])
    }

    @Test func aVolumeWithTheOnlyCopyIsNotReleased() throws {
        var model = try ModelCluster()
        model.report.members[1]?.isSafeToStop = false
        model.volumes[1]?.isTerminating = true
        try model.run(seconds: 10)
        #expect(model.actions == [] && model.ready == "Degraded")
    }

    @Test func aNewClusterStartsANodeForEachRetainedVolume() throws {
        var model = try ModelCluster(replicas: 5)
        (model.workload, model.pods, model.status) = (nil, [:], ClusterSpec.Status())
        model.spec["replicas"] = 3
        try model.run(seconds: 1)
        #expect(model.workload?.replicas == 5)
        try model.run { $0.status.isReady && $0.volumes.count == 3 }
    }

    @Test func volumesGrowAndAPausedClusterIsLeftAlone() throws {
        var model = try ModelCluster()
        (model.spec["storage"], model.spec["paused"]) = (["size": "2Gi"], true)
        try model.run(seconds: 5)
        #expect(model.actions == [] && model.ready == "Paused")
        model.spec["paused"] = false
        try model.run { $0.status.isReady }
        #expect(model.volumes.values.allSatisfy { $0.requestedBytes == 2 << 30 })
        #expect(model.workload?.storage.size == "1Gi")
    }

    @Test(
        arguments: [
            ["replicas": 1], ["replicas": 2], ["replicas": "many"],
            ["settings": ["data-dir": "/x"]],
            ["settings": ["rack": ["a"]]],
            ["pod": ["env": [["name": "POD_AUTH", "value": "false"]]]],
        ] as [JSONValue]
    )
    func anInvalidSpecHasNoPlan(change: JSONValue) throws {
        var model = try ModelCluster()
        model.spec.merge(change.fields) { $1 }
        #expect(reason { try model.run(seconds: 1) } == .invalidSpec)
    }

    @Test func aLostVolumeIsReplacedDespiteAnInvalidSpec() throws {
        var model = try ModelCluster()
        model.spec["settings"] = ["data-dir": "/x"]
        func repair(_ model: ModelCluster) throws -> ClusterPlan.Action? {
            var observed = ClusterObservation(report: .success(model.report))
            observed.workload = model.workload
            observed.pods = model.pods
            observed.volumes = model.volumes
            let cluster: Cluster = try resource("ns/demo", .fields(model.spec))
            return ClusterPlanner.repair(cluster, observed, names: ModelCluster.names)
        }
        let healthy = try repair(model)
        model.volumes[1]?.isLost = true
        let lost = try repair(model)
        model.volumes[1]?.isTerminating = true
        let released = try repair(model)
        model.spec["paused"] = true
        let paused = try repair(model)
        #expect(healthy == nil)
        #expect(lost == ClusterPlan.Action.deleteVolume(1))
        #expect(released == ClusterPlan.Action.deletePod(1))
        #expect(paused == nil)
    }

    @Test func onlyAClusterThatHasNeverBeenHealthyHasFounders() throws {
        let model = try ModelCluster()
        func founders(of workload: Workload?) throws -> String? {
            var observed = ClusterObservation(
                report: .failure(Outcome(.clusterUnavailable, "down"))
            )
            observed.workload = workload
            let cluster: Cluster = try resource("ns/demo", .fields(model.spec))
            let names = ModelCluster.names
            let plan = try ClusterPlanner.plan(cluster, observed, names: names, now: .distantPast)
            let environment = ClusterManifests(names).all(for: plan).first {
                $0.key == names.environment
            }
            return environment?.body["data"]?["POD_FOUNDERS"]?.string
        }
        #expect(try founders(of: nil) == "3")
        #expect(try founders(of: model.workload) == "0")
    }

    @Test func onlyTheClustersOwnNamesHaveAnOrdinal() {
        let names = ModelCluster.names
        #expect(names.ordinal(ofPeer: "https://\(names.host(12)):2380") == 12)
        #expect(names.ordinal(ofPeer: "https://demo-1.example.org:2380") == nil)
        let ordinals = ["data-demo-3", "data-demo-1-3", "data-demo-03", "logs-demo-3"]
        #expect(ordinals.map(names.ordinal(ofVolume:)) == [3, nil, nil, nil])
    }
}
