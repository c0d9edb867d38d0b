import MartletModel
import MartletOperations
import MartletServiceModel
import Testing

@testable import MartletServices

struct FlagViewTests {
    /// A record as feature level 10 writes it, which every later release must read.
    private static let stored: ByteSlice = """
        {"changes":"added a","comment":"why","flags":1,"name":"shop","time":1767225600000,"user":"alice","version":7}
        {"flags":{"a":{"defaultVariant":"x","state":"ENABLED","variants":{"x":1.0}}}}
        """

    private func view(versions: ClosedRange<Int64>, bytes: Int) -> FlagView {
        var view = FlagView()
        let value = ByteSlice([UInt8](repeating: 0x0a, count: bytes))
        for number in versions {
            view.put(KeyValue(key: FlagRecord.Key.version("shop", number).bytes, value: value))
        }
        return view
    }

    @Test(arguments: [false, true])
    func aDeletionByAnOlderReleaseIsNoRecovery(keepsAnotherSet: Bool) {
        var view = FlagView()
        if keepsAnotherSet {
            view.put(KeyValue(key: "sets/shop", modRevision: 2, value: Self.stored))
        }
        view.put(KeyValue(key: "sets/staging", modRevision: 3, value: Self.stored))
        view.remove("sets/staging")
        #expect(view.ownRevision >= 4)
        #expect(view.ownRevision < 1_000_000_000)
        view.put(KeyValue(key: "lineage", modRevision: 5, value: "a/0 0 0"))
        #expect(view.ownRevision == 5)
    }

    @Test func theStoredFormatIsStable() throws {
        var view = FlagView()
        view.put(KeyValue(key: "sets/shop", value: Self.stored))
        view.put(KeyValue(key: "versions/shop/0000000000000007", value: Self.stored))
        let set = try #require(view.sets["shop"]).flagSet()
        #expect(
            set.definition.evaluate("a", context: FlagContext(), timestamp: 0).value == .double(1)
        )
        #expect(set.version.user == "alice" && set.version.number == 7)
        #expect(view.versions(of: "shop").map(\.value.version) == [set.version])
        #expect(FlagRecord.encode(set) == Self.stored)
    }

    @Test(arguments: [
        "sets", "sets/", "sets/a/1", "other/a", "versions/a", "versions/a/7", "versions/a/x",
        "sets/ ",
    ])
    func foreignKeysAreIgnored(key: String) {
        var view = FlagView()
        view.put(KeyValue(key: ByteSlice(key), value: Self.stored))
        #expect(view.sets.isEmpty && view.history.isEmpty)
    }

    @Test func anInvalidRecordKeepsItsVersionNumber() throws {
        var view = view(versions: 1...3, bytes: 1)
        view.put(KeyValue(key: "sets/shop", value: "not JSON"))
        let current = try #require(view.sets["shop"])
        #expect(throws: APIError.self) { try current.flagSet() }
        #expect(view.lastNumber(of: "shop") == 3)
    }

    @Test func theHistoryIsLimitedByCountAndSize() {
        #expect(view(versions: 1...99, bytes: 1).newestExpired(of: "shop", adding: 1) == nil)
        #expect(view(versions: 5...104, bytes: 1).newestExpired(of: "shop", adding: 1) == 5)
        #expect(
            view(versions: 1...20, bytes: 512 << 10).newestExpired(of: "shop", adding: 512 << 10)
                == 5
        )
    }
}
