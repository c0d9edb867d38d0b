import MartletController
import MartletModel
import MartletRemote
import Testing

@testable import MartletBackup

/// What backups and restores keep in hidden cluster settings, and how they judge a new store.
@Suite struct ClusterStateTests {
    @Test func aStoredIdentityIsRecognized() async throws {
        let known = KnownStores([
            "backup.store.ids": "0123456789abcdef:1,cc120afbead046a6:9f3c5a7e1b2d4c68"
        ])
        let ids = ["/mnt/backups", "/mnt/other"].map {
            known.identity(of: BackupRepository(DirectoryStore(root: $0)))
        }
        #expect(ids == ["9f3c5a7e1b2d4c68", nil])
        let store = MemoryStore()
        try await store.put("backups/stores/9f3c5a7e1b2d4c68", "martlet marker 1\n")
        #expect(try await BackupRepository(store).hasIdentity("9f3c5a7e1b2d4c68"))
    }

    @Test func aStoredRaiseIsUndoneAfterANewerOne() throws {
        let stored = TopicSetting(
            name: "restore.quotas.a-2",
            value: #"{"job":"a","node":18446744073709551615,"order":1,"original":{"partitions":1},"#
                + #""raised":{"partitions":3},"tenant":2}"#
        )
        let newer = QuotaRaise(job: "b", node: 1, tenant: 2, after: [stored])
        let added = TopicSetting(name: newer.settingName, value: try newer.settingValue())
        let found = try QuotaRaise.all(in: [stored, added]).map {
            TopicSetting(name: $0.settingName, value: try $0.settingValue())
        }
        #expect(found == [added, stored])
    }

    @Test func aStoredRestoreKnowsWhatItReplaces() throws {
        let stored = TopicSetting(
            name: "restore.job.ff",
            value: #"{"hasBegun":true,"job":"ff","node":1,"request":{"backup":"1","newName":"b","#
                + #""replace":true,"topic":"acme/a"},"started":5}"#
        )
        let record = try #require(RestoreRecord.all(in: [stored]).first)
        #expect(try record.settingValue() == stored.value)
        #expect(record.replaces("topic acme/b", of: "acme"))
        #expect(!record.replaces("topic acme/a", of: "acme"))
        var keeping = record.request
        keeping.replace = nil
        #expect(record.isSuperseded(by: record.request) && !record.isSuperseded(by: keeping))
    }

    @Test func aStoredRestoreKnowsWhoseAccessIsPending() throws {
        func stored(pending: String) -> String {
            #"{"access":{"new":{"ranges":[[0,3]]},"pending":{"ranges":\#(pending)}},"hasBegun":true,"#
                + #""job":"ff","node":1,"request":{"backup":"1"},"started":5}"#
        }
        let setting = TopicSetting(name: "restore.job.ff", value: stored(pending: "[[0,3]]"))
        var record = try #require(RestoreRecord.all(in: [setting]).first)
        record.access?.pending.remove(1)
        #expect(try record.settingValue() == stored(pending: "[[0,1],[2,3]]"))
        #expect((0..<4).filter { record.access?.pending.contains($0) == true } == [0, 2])
        record.access?.pending.insert(1)
        #expect(try record.settingValue() == setting.value)
    }

    @Test func concurrentIdentifierResetsMerge() {
        let name = "identifier.resets.__martlet_schemas"
        let change = ClusterConfigChange(settings: [TopicSetting(name: name, value: "1:1,2:1")])
        let merged = change.applied(to: [TopicSetting(name: name, value: "0:1,2:3")])
        #expect(merged.map(\.value) == ["0:1,1:1,2:3"])
    }

    @Test func expiryKeepsTheLastCopyOfWhatLaterBackupsLack() {
        let lacking: [[UInt64]?] = [nil, nil, [1], [1], [1, 2], [1, 2]]
        let backups = lacking.enumerated().map { (index, groups) -> BackupSummary in
            var backup = BackupSummary(cluster: "a", created: 0, isScheduled: true)
            (backup.id, backup.unavailable, backup.omitted) = ("\(index)", groups, groups?.count)
            return backup
        }
        #expect(backups.expired(of: backups[0].owner, keeping: 1) == ["0", "2", "4"])
    }

    @Test func aDamagedBackupDisplacesNoIntactOne() {
        let all = (0..<4).map { BackupSummary(cluster: "a", created: $0, isScheduled: true) }
        #expect(all.expired(of: all[0].owner, keeping: 2, damaged: [all[2].id]) == [all[0].id])
    }

    @Test func aDeclaredVolumeMustBeMounted() throws {
        let table = MountTable(
            mounted:
                "/dev/a / ext4 rw 0 0\n/dev/b /srv xfs rw 0 0\n/dev/c /mnt/nas/own xfs rw 0 0\n",
            declared: "#x /old xfs ro\nnas:/ /mnt/nas/ nfs\n/dev/b\t/srv\txfs rw\n"
                + "/dev/d /srv/a\\040b xfs nofail\n/dev/e /usb vfat user,noauto\n/dev/f none swap sw\n"
        )
        let expected: [String: MountTable.Verdict] = [
            "/mnt/nas/x": .missing("/mnt/nas"), "/srv/a b": .missing("/srv/a b"),
            "/srv/x": .plausible,
            "/mnt/nas/own": .plausible, "/mnt/nas2": .onRoot, "/old": .onRoot, "/usb": .onRoot,
            "/none": .onRoot,
        ]
        for (path, verdict) in expected { #expect(table.verdict(for: path) == verdict, "\(path)") }
        #expect(
            try ["/", "/proc", "s3://a"].map { try MountTable.verdict(at: $0) } == [
                .onRoot, .plausible, .plausible,
            ]
        )
    }
}
