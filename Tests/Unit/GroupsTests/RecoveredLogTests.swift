import MartletGroups
import MartletModel
import MartletRaftCore
import MartletStorage
import Testing

struct RecoveredLogTests {
    @Test func aLogWhoseTermsDecreaseIsRejected() {
        let entries = zip(UInt64(1)..., [Term(2), Term(1)]).map {
            JournalEntry(group: .control, index: LogIndex($0), term: $1, kind: 0, payload: .empty)
        }
        let journal = [RecoveredGroup(group: .control, entries: entries)]
        let seeds = GroupSeed.ofNewCluster(GroupConfiguration(voters: [ReplicaID(1)]))
        let reason = "the log's term decreases at index 2"
        #expect(throws: RecoveryError.snapshotMalformed(.control, reason)) {
            try Recovery.replicas(of: seeds, journal: journal, snapshots: [])
        }
    }
}
