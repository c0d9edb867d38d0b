import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

struct RemoteManifestTests {
    private static let key = ManifestKey(secret: "secret", wrapped: "wrapped")

    /// `manifest` in format 1, sealed with `key`.
    private static let fixture = """
        4d52544c4d414e490100000007777261707065640473616c7401000000010000000000000007000000000000
        00019301466276f0f71ecb6ae7e38313f994c1fc730925aa24eb4888d78fc9ac22402a7782973b2bfb88a260
        a197588c3754cb8f52961e32c9d1bb05f9cf809126ae79f88938a139fb94ef3e04e4db3e6d22db075ae038e0
        51e8196305ae1b00599ee9424be46931bf42e8d619d4f499a9f5ffcec72f02feac142941715a350cf158c4e4
        4998d5fda7da1306f57cb8e3f268c543c209e1a0306db4
        """

    private var manifest: RemoteManifest {
        var encrypted = segment(2..<5, generation: 1, nonce: 7)
        encrypted.encryptionKey = "0123456789abcdef0123456789abcdef"
        return RemoteManifest(
            topic: "t",
            topicID: TopicID(high: 1, low: 2),
            partition: 1,
            partitionCount: 2,
            settings: [TopicSetting(name: "a", value: "b")],
            logStart: Offset(3),
            segments: [encrypted]
        )
    }

    @Test func formatOneOpensOnlyWholeAndWithItsSecret() throws {
        let digits = Self.fixture.compactMap(\.hexDigitValue)
        let bytes = (0..<digits.count / 2).map { UInt8(digits[2 * $0] << 4 | digits[2 * $0 + 1]) }
        #expect(manifest.encoded(key: Self.key, salt: "salt").array == bytes)
        let stored = try StoredManifest(ByteSlice(bytes))
        #expect(try stored.open(secret: "secret") == manifest)
        #expect((try? stored.open(secret: "other")) == nil)
        for position in bytes.indices {
            var damaged = bytes
            damaged[position] ^= 1
            #expect((try? StoredManifest(ByteSlice(damaged))) == nil)
        }
    }

    @Test func anInventoryOfFormatOneOpensOnlyWhole() throws {
        let keys = RemoteKeys(namespace: "n")
        let name = "0000000000000014/h/0000000000000001-0000000000000002-0000000000000003-plain"
        let header = ByteSlice("MRTLINVT").array + [1, 0, 0, 0, 1, 0, 0, 0, 75]
        let bytes = header + ByteSlice(name).array + [201, 15, 210, 205]
        let inventory = try ManifestInventory(decoding: ByteSlice(bytes), keys)
        #expect(inventory.names.map { keys.key(of: $0) } == [keys.manifests + name])
        #expect(inventory.encoded(keys).array == bytes)
        for position in bytes.indices {
            var damaged = bytes
            damaged[position] ^= 1
            #expect((try? ManifestInventory(decoding: ByteSlice(damaged), keys)) == nil)
        }
    }

    @Test func onlyALaterManifestOfItsHistoryReplacesAnAbsentOne() {
        func name(_ history: String, _ generation: UInt64) -> ManifestName {
            ManifestName(
                group: GroupID(20),
                history: history,
                generation: generation,
                logStart: 0,
                revision: 1,
                isSealed: false
            )
        }
        let rollback = "own" + ManifestName.rollbackSuffix
        let histories = ["own", "former", rollback]
        func absences(among generation: UInt64) -> [ManifestName.Absence] {
            let existing = histories.map { name($0, generation) } + [name("other", 9)]
            return histories.map { name($0, 2).absence(among: existing, currentHistory: "own") }
        }
        #expect(absences(among: 3) == [.replaced, .replaced, .missingUnlessReleased])
        #expect(absences(among: 1) == [.missing, .missingUnlessReleased, .missingUnlessReleased])
    }

    @Test func anUnsealedManifestRevealsNoSegmentKey() throws {
        let stored = try StoredManifest(manifest.encoded(key: nil, salt: "salt"))
        let opened = try stored.open(secret: nil)
        #expect(stored.segments[0].isEncrypted && opened.segments[0].encryptionKey == nil)
    }
}
