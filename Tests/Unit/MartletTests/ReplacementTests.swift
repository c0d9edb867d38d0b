import MartletModel
import MartletNodeSettings
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletClusterCommands

/// Where `cluster replace` goes on, wherever it was interrupted.
@Suite struct ReplacementTests {
    private let url = "http://10.0.0.4:2380"
    private let members = [
        Member(id: 1, name: "n1", peerURLs: ["http://10.0.0.1:2380"]),
        Member(id: 0xa3, name: "n3", peerURLs: ["http://10.0.0.3:2380"]),
    ]

    private func joining(_ name: String = "", isLearner: Bool = true) -> Member {
        Member(id: 4, name: name, peerURLs: [url], isLearner: isLearner)
    }

    @Test(arguments: ["n3", "a3"])
    func atFirstTheNewNodeIsStillToBeAdded(name: String) throws {
        let replacement = try Replacement(of: name, at: url, among: members)
        #expect(replacement.old == members[1])
        #expect(replacement.new == nil)
    }

    @Test func nobodyIsAddedForANameThatNobodyHas() throws {
        let complaint = try #require(throws: CLIError.self) {
            try Replacement(of: "n4", at: url, among: members)
        }
        #expect(complaint.failure == "there is no member 'n4'")
        #expect(complaint.cause == "the members are n1 (1), n3 (a3)")
    }

    @Test(arguments: ["", "n3", "n4"], [true, false])
    func whoWasAddedBeforeIsTheNewOneWhateverItsName(name: String, isLearner: Bool) throws {
        let new = joining(name, isLearner: isLearner)
        let replacement = try Replacement(of: "n3", at: url, among: members + [new])
        #expect(replacement.old == members[1])
        #expect(replacement.new == new)
    }

    @Test func theOldOneMayBeGone() throws {
        for new in [joining(), joining("n3"), joining("n4", isLearner: false)] {
            let replacement = try Replacement(of: "n3", at: url, among: [members[0], new])
            #expect(replacement.old == nil)
            #expect(replacement.new == new)
        }
    }

    /// Else the member would be promoted, which it is, and then removed.
    @Test func nobodyReplacesItself() throws {
        let complaint = try #require(throws: CLIError.self) {
            try Replacement(of: "n3", at: "http://10.0.0.3:2380", among: members)
        }
        #expect(
            complaint.failure.hasSuffix("is already a voting member at http://10.0.0.3:2380")
        )
    }
}
