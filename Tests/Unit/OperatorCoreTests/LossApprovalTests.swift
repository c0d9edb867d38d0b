import FoundationEssentials
import MartletOperatorCore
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

    @Test func aRiskyRemovalIsLeftToAPerson() {
        let refusal = #expect(throws: Outcome.self) { try plan.requireSafeRemoval(of: "1f") }
        #expect(refusal?.message.hasSuffix("cluster remove 1f --accept a --accept b") == true)
    }
}
