import FoundationEssentials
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
        #expect(plan.catalog.tenants[0].topics[0].settings == ["placement.regions": "eu"])
        #expect(plan.notes.count == 3)
    }

    @Test func regionsAreDroppedOnlyOnRequest() throws {
        var request = RestoreRequest(backup: "1")
        request.ignorePlacement = true
        let tenant = try RestorePlan(request, from: catalog, nodeCount: 3).catalog.tenants[0]
        #expect(tenant.regions == [] && tenant.topics[0].settings == ["min.insync.replicas": "2"])
    }

    @Test func aTopicTakesOnlyItsOffsetsToItsNewName() throws {
        var request = RestoreRequest(backup: "1")
        (request.topic, request.newName) = ("acme/orders", "copy")
        let plan = try RestorePlan(request, from: catalog, nodeCount: 3)
        #expect(!plan.includesAccess && plan.catalog.settings.isEmpty)
        #expect(plan.catalog.tenants[0].topics.map(\.name) == ["copy"])
        #expect(plan.catalog.tenants[0].groups[0].offsets.map(\.topic) == ["copy"])
        request.topic = "orders"
        #expect(throws: BackupError.self) { try RestorePlan(request, from: catalog, nodeCount: 3) }
    }
}
