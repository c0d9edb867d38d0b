import FoundationEssentials
import MartletModel
import MartletOperator
import MartletResources
import Testing

struct LossApprovalTests {
    private var plan = LossPlan("delete it")

    init() { for name in ["a", "b"] { plan.add(.loss, name, "it is lost", fix: "copy it") } }

    @Test(arguments: ["", "a", "always", "b,a"])
    func theAnnotationMustNameEveryRisk(_ value: String) throws {
        let json = """
            {"metadata": {"name": "b", "namespace": "n", "uid": "1", "resourceVersion": "1",
                          "annotations": {"\(Marks.allowDataLoss)": "\(value)"}}}
            """
        let backup = try JSONDecoder().decode(Backup.self, from: Data(json.utf8))
        guard value != "b,a" else { return try backup.requireApproval(of: plan) }
        let refusal = #expect(throws: Outcome.self) { try backup.requireApproval(of: plan) }
        #expect(refusal?.message.hasSuffix("allow-data-loss=a,b") == true)
    }

    @Test func deletingAClusterRisksOnlyTheRetainedBackupsOnItsVolumes() throws {
        func risks(
            settings: JSONValue = [:],
            of owner: String = "main",
            policy: String = "Retain"
        ) throws -> [String] {
            let spec: JSONValue = [
                "replicas": 1, "image": "martlet", "storage": ["size": "1Gi"], "settings": settings,
                "upgrade": ["canarySeconds": 1, "timeoutSeconds": 1, "finalize": "Manual"],
            ]
            let cluster: Cluster = try resource("n/main", spec)
            var backup: Backup = try resource(
                "n/first",
                ["clusterRef": ["name": .string(owner)], "deletionPolicy": .string(policy)]
            )
            backup.status.backup = "20270131-020000-9f3c01d2"
            let plan = cluster.deletionPlan(claims: ["data-main-0"], secrets: [], backups: [backup])
            #expect(plan.effects == ["all data in data-main-0 is deleted"])
            return plan.namesToAccept
        }
        #expect(try risks() == ["backups"])
        #expect(try risks(settings: ["backup-store": "s3://backups"]) == [])
        #expect(try risks(of: "other") == [])
        #expect(try risks(policy: "Delete") == [])
    }

    @Test func aRiskyRemovalIsLeftToAPerson() {
        let refusal = #expect(throws: Outcome.self) { try plan.requireSafeRemoval(of: "1f") }
        #expect(refusal?.message.hasSuffix("cluster remove 1f --accept a --accept b") == true)
    }
}
