import FoundationEssentials
import MartletHost
import Testing

@testable import MartletBackup

@Suite struct RestorePlanTests {
    private var catalog: BackupCatalog {
        var tenant = BackupCatalog.Tenant(name: "acme")
        tenant.regions = ["eu"]
        tenant.topics = ["orders", "other"].map { BackupCatalog.Topic(name: $0, id: $0) }
        tenant.topics[0].replicas = 3
        tenant.topics[0].settings = ["min.insync.replicas": "2", "placement.regions": "eu"]
        let offsets = tenant.topics.map {
            BackupCatalog.GroupOffset(topic: $0.name, partition: 0, offset: 1, metadata: Data())
        }
        tenant.groups = [BackupCatalog.Group(id: Data([1]), offsets: offsets)]
        var catalog = BackupCatalog()
        catalog.settings = ["default.replication.factor": "3", "num.partitions": "6"]
        catalog.tenants = [tenant]
        return catalog
    }

    @Test func aSmallerClusterDropsOnlyWhatNeedsMoreNodes() throws {
        let request = RestoreRequest(backup: "1")
        #expect(try RestorePlan(request, from: catalog, nodeCount: 3).catalog == catalog)
        let plan = try RestorePlan(request, from: catalog, nodeCount: 1)
        #expect(plan.catalog.settings == ["num.partitions": "6"])
        #expect(plan.catalog.tenants[0].topics[0].replicas == nil)
        #expect(plan.catalog.tenants[0].topics[0].settings == catalog.tenants[0].topics[0].settings)
        #expect(plan.notes.count == 2)
    }

    @Test func regionsAreDroppedOnlyOnRequest() throws {
        var request = RestoreRequest(backup: "1")
        request.ignorePlacement = true
        let tenant = try RestorePlan(request, from: catalog, nodeCount: 3).catalog.tenants[0]
        #expect(tenant.regions == [] && tenant.topics[0].settings == ["min.insync.replicas": "2"])
    }

    @Test func theTargetsDefaultsDeleteNoRestoredRecords() throws {
        var backedUp = catalog
        backedUp.settings = ["log.retention.hours": "720", "log.cleanup.policy": "compact"]
        func settings(topic: String?, on target: [String: String]) throws -> [String: String] {
            var request = RestoreRequest(backup: "1")
            request.topic = topic
            let plan = try RestorePlan(
                request,
                from: backedUp,
                nodeCount: 3,
                clusterSettings: target
            )
            return try #require(plan.catalog.tenants[0].topics.last).settings
        }
        let alone = try settings(topic: "acme/other", on: [:])
        #expect(alone == ["cleanup.policy": "compact", "retention.ms": "2592000000"])
        let unlimited = try settings(topic: "acme/other", on: ["log.retention.ms": "-1"])
        #expect(unlimited == ["cleanup.policy": "compact"])
        let whole = try settings(topic: nil, on: [:])
        #expect(whole.isEmpty)
        let limited = try settings(
            topic: nil,
            on: ["log.retention.minutes": "5", "log.retention.bytes": "1000"]
        )
        #expect(limited == ["retention.ms": "2592000000", "retention.bytes": "-1"])
    }

    @Test func theBackupsDefaultsDeleteNoExistingRecords() throws {
        var backedUp = catalog
        backedUp.settings = ["log.retention.hours": "1", "num.partitions": "6"]
        let request = RestoreRequest(backup: "1")
        let plan = try RestorePlan(request, from: backedUp, nodeCount: 3, hasTopics: true)
        #expect(plan.catalog.settings == ["num.partitions": "6"])
    }

    @Test func whatDependsOnTheBackupsClusterSettingsIsNotCheckedWithoutThem() throws {
        var topic = BackupCatalog.Topic(name: "events", id: "1")
        topic.settings = [
            "remote.storage.enable": "true", "local.retention.ms": "1", "placement.regions": "eu",
        ]
        let request = RestoreRequest(backup: "1")
        let fresh = try RestorePlan(request, from: catalog, nodeCount: 3)
        #expect(fresh.checkableSettings(of: topic) == ["placement.regions": "eu"])
        let same = try RestorePlan(
            request,
            from: catalog,
            nodeCount: 3,
            clusterSettings: catalog.settings
        )
        #expect(same.checkableSettings(of: topic) == topic.settings)
    }

    @Test func aTopicTakesOnlyItsOffsetsToItsNewName() throws {
        var request = RestoreRequest(backup: "1")
        (request.topic, request.newName) = ("acme/orders", "copy")
        let plan = try RestorePlan(request, from: catalog, nodeCount: 3)
        #expect(!plan.includesAccess && plan.catalog.settings.isEmpty)
        #expect(plan.catalog.tenants[0].topics.map(\.name) == ["copy"])
        #expect(plan.catalog.tenants[0].groups[0].offsets.map(\.topic) == ["copy"])
        request.topic = "orders"
        #expect(throws: CLIError.self) { try RestorePlan(request, from: catalog, nodeCount: 3) }
    }
}
