import Testing

@testable import MartletOperator

@Suite struct WatchTests {
    private func secret(_ name: String, version: Int) -> Secret {
        var metadata = ObjectMeta(ObjectKey("ns", name))
        metadata.resourceVersion = "\(version)"
        return Secret(metadata: metadata)
    }

    @Test(arguments: [1, 7, 10_000]) func eventsAreDecodedWhereverChunksEnd(size: Int) throws {
        let text = """
            {"type":"ADDED","object":{"metadata":{"namespace":"ns","name":"é","resourceVersion":"2"}}}
            {"type":"ADDED","object":{"metadata":{"namespace":"ns","name":"b","resourceVersion":"3"}}}
            {"type":"DELETED","object":{"metadata":{"namespace":"ns","name":"b","resourceVersion":"4"}}}
            {"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9"}}}
            {"type":"ADDED","object":{"metadata":{"namespace":"ns","name":"incomplete"
            """
        var (decoder, cache) = (WatchDecoder<Secret>(), WatchCache<Secret>())
        var changes: [String] = []
        for start in stride(from: 0, to: text.utf8.count, by: size) {
            decoder.append(text.utf8.dropFirst(start).prefix(size))
            while let event = try decoder.next() {
                guard let change = cache.apply(event) else { continue }
                changes.append("\(change.old?.key.name ?? "")>\(change.new?.key.name ?? "")")
            }
        }
        #expect(changes == [">é", ">b", "b>"])
        #expect(Array(cache.objects.keys) == [ObjectKey("ns", "é")])
        #expect(cache.version == "9")
    }

    @Test func aDeeplyNestedObjectDoesNotStopTheWatch() throws {
        let opening = String(repeating: #"[{"a":"#, count: 1_000)
        let closing = String(repeating: "}]", count: 1_000)
        let brackets = String(repeating: "[", count: 100)
        let text = #"""
            {"type":"ADDED","object":{"spec":\#(opening)"]"\#(closing),"metadata":{"namespace":"\\","name":"\"\#(brackets)"}}}
            """#
        var (decoder, cache) = (WatchDecoder<Secret>(), WatchCache<Secret>())
        decoder.append(text.utf8)
        decoder.append("\n".utf8)
        while let event = try decoder.next() { _ = cache.apply(event) }
        let expected = ObjectKey("\\", "\"" + brackets)
        #expect(Array(cache.objects.keys) == [expected])
    }

    @Test func anErrorEventSaysThatTheWatchExpired() {
        var decoder = WatchDecoder<Secret>()
        decoder.append(#"{"type":"ERROR","object":{"code":410,"message":"too old"}}"#.utf8)
        decoder.append("\n".utf8)
        let error = #expect(throws: KubernetesError.self) { try decoder.next() }
        #expect(error?.isExpired == true)
    }

    @Test func aNewListReportsWhatTheWatchMissed() {
        var cache = WatchCache<Secret>()
        _ = cache.replace(
            with: ["same", "changed", "gone"].map { secret($0, version: 1) },
            version: "1"
        )
        let items = [
            secret("same", version: 1), secret("changed", version: 2), secret("new", version: 3),
        ]
        let changes = cache.replace(with: items, version: "4").map {
            "\($0.old?.key.name ?? "")>\($0.new?.key.name ?? "")"
        }
        #expect(changes == ["changed>changed", ">new", "gone>"])
        #expect(cache.version == "4")
    }
}
