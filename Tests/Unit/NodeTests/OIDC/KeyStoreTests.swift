import MartletNodeRuntime
import Synchronization
import Testing

@testable import MartletNode

@Suite(.timeLimit(.minutes(1))) struct KeyStoreTests {
    /// A key server whose document can be changed; nil makes it fail.
    private final class Source: Sendable {
        let state = Mutex<(document: String?, readCount: Int)>((nil, 0))

        func store(reloadInterval: Duration) -> KeyStore {
            let log = Log(node: "n1", level: .error)
            return KeyStore(label: "keys", log: log, reloadInterval: reloadInterval) {
                () throws(KeySetError) -> String in
                let document = self.state.withLock { state in
                    state.readCount += 1
                    return state.document
                }
                guard let document else { throw KeySetError("down") }
                return document
            }
        }

        func publish(_ entries: String...) {
            state.withLock { $0.document = #"{"keys":[\#(entries.joined(separator: ","))]}"# }
        }
    }

    /// An Ed25519 key with further members.
    private func key(_ members: String) -> String {
        #"{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo",\#(members)}"#
    }

    @Test func unusableKeysAreSkipped() async {
        let source = Source()
        source.publish(
            "7",
            #"{"kty":"oct","kid":"shared","k":"c2VjcmV0"}"#,
            #"{"kty":"RSA","kid":"short","n":"AQAB","e":"AQAB"}"#,
            #"{"kty":"EC","kid":"incomplete","crv":"P-256"}"#,
            key(#""kid":"encrypts","use":"enc""#),
            key(#""kid":"mismatched","alg":"RS256""#),
            key(#""kid":"good""#)
        )
        let store = source.store(reloadInterval: .zero)
        #expect(await store.load() == nil)
        #expect(await store.keys.keys.map(\.id) == ["good"])
    }

    @Test func keyIDsAreComparedAsBytes() async throws {
        let keys = try await KeySet(json: "{\"keys\":[\(key(#""kid":"K""#))]}")
        let counts = ["K", "\u{212a}"].map { keys.candidates(id: $0, algorithm: "EdDSA").count }
        #expect(counts == [1, 0])
    }

    @Test func aFailedLoadKeepsTheKeysAndAnEmptySetRevokesThem() async {
        let source = Source()
        let store = source.store(reloadInterval: .zero)
        source.publish(key(#""kid":"a""#))
        #expect(await store.reloaded()?.keys.count == 1)
        source.state.withLock { $0.document = nil }
        #expect(await store.reloaded() == nil)
        #expect(await store.keys.keys.count == 1)
        source.publish()
        #expect(await store.reloaded()?.keys.count == 0)
    }

    @Test func unknownKeyIDsCauseOneLoadPerIntervalAndWaitInABoundedQueue() async {
        let source = Source()
        let store = source.store(reloadInterval: .seconds(3_600))
        source.publish()
        #expect(await store.reloaded() != nil)
        let (answers, continuation) = AsyncStream.makeStream(of: Bool.self)
        for _ in 0...OIDCLimits.waitingTokensMax {
            Task { continuation.yield(await store.reloaded() != nil) }
        }
        // Only the token that found the queue full has been answered.
        #expect(await answers.first { _ in true } == false)
        #expect(source.state.withLock { $0.readCount } == 1)
    }
}
