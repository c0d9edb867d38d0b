import MartletModel
import Testing

@testable import MartletEtcdFront

struct RemovalEvidenceTests {
    private func store(
        _ contents: StoreInventory.Content...,
        backups: [String] = []
    ) -> StoreInventory {
        var inventory = StoreInventory()
        (inventory.contents, inventory.backups) = (contents, backups)
        return inventory
    }

    /// An unknown has a question mark.
    private func risks(
        _ holdings: RemovalEvidence.Holdings,
        _ answers: StoreInventory?...
    ) -> [String] {
        RemovalEvidence(
            name: "n1",
            holdings: holdings,
            expected: [.tiered, .backupStore],
            answers: answers
        )
        .risks.map { $0.name + ($0.isUnknown ? "?" : "") }
    }

    @Test func oneStayingMemberMustHaveEachItem() {
        let held = store(.tiered, backups: ["a", "b"])
        #expect(risks(.known(held), nil, held) == [])
        #expect(risks(.known(held), store(.tiered, backups: ["a"])) == ["backups"])
        #expect(risks(.known(held), store(), nil) == ["tiered-records?", "backups?"])
        #expect(risks(.known(store(.uncopiedTiered)), held) == ["tiered-records"])
    }

    @Test func aCopyIsAnUnknownUntilItIsVerified() {
        let (held, copy) = (
            store(.tiered, backups: ["a"]), store(.unverifiedTiered, .unverifiedBackups)
        )
        #expect(risks(.known(held), copy) == ["tiered-records?", "backups?"])
        #expect(risks(.known(held), copy, held) == [])
        #expect(risks(.known(store(.unverifiedTiered)), held) == ["tiered-records?"])
    }

    @Test func aSilentMemberIsJudgedByTheMetadata() {
        #expect(risks(.silent, store(.tiered), store(.backupStore)) == [])
        #expect(risks(.silent, store()) == ["tiered-records?", "backups?"])
        #expect(
            risks(.unchecked("old"), store(.tiered, .backupStore)) == [
                "tiered-records?", "backups?",
            ]
        )
        #expect(RemovalEvidence(name: "n1", holdings: .silent).risks == [])
    }
}
