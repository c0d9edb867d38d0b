import Foundation
import MartletClientCore
import Synchronization
import Testing

@testable import MartletClient
@testable import MartletCoordination

struct CommonTests {
    @Test func endpointsAreParsed() throws {
        let configuration = ClientConfiguration(endpoints: ["a:1", "http://[::1]:2379/"])
        let endpoints = try AccessProvider(configuration, protocols: []).endpoints
        #expect(endpoints == [Endpoint(host: "a", port: 1), Endpoint(host: "::1", port: 2379)])
    }

    @Test(arguments: [
        ClientConfiguration(endpoints: []), ClientConfiguration(endpoints: ["localhost"]),
        ClientConfiguration(endpoints: ["a:70000"]), ClientConfiguration(endpoints: ["a:1,b:2"]),
        ClientConfiguration(endpoints: ["https://root:secret@a:1"]),
        ClientConfiguration(endpoints: ["http://a:1"], tls: .systemRoots),
        ClientConfiguration(endpoints: ["a:1"], tls: .files(ca: "missing.pem")),
        ClientConfiguration(endpoints: ["a:1"], tls: .files(key: "key.pem")),
        ClientConfiguration(endpoints: ["a:1"], credentials: .clientCertificate),
    ])
    func anInvalidConfigurationIsRejected(_ configuration: ClientConfiguration) {
        let error = #expect(throws: MartletError.self) {
            try AccessProvider(configuration, protocols: [])
        }
        #expect(error?.code == .invalidConfiguration)
        #expect(error?.message.contains("secret") == false)
    }

    @Test func secretsAreNotPrinted() {
        var text = ""
        dump(ClientCredentials.password(user: "ann", password: "hunter2"), to: &text)
        dump(OAuthToken("hunter2"), to: &text)
        #expect(text.contains("ann") && !text.contains("hunter2"))
    }

    @Test(arguments: [(nil, "1"), (Duration.zero, "2")])
    func aTokenIsReusedUntilItExpiresOrIsRejected(lifetime: Duration?, second: String) async throws
    {
        let calls = Atomic(0)
        let credentials = ClientCredentials.oauth {
            OAuthToken("\(calls.add(1, ordering: .relaxed).newValue)", expiresIn: lifetime)
        }
        let configuration = ClientConfiguration(endpoints: ["a:1"], credentials: credentials)
        let provider = try AccessProvider(configuration, protocols: [])
        #expect(try await provider.bearerToken()?.text == "1")
        #expect(try await provider.bearerToken()?.text == second)
        provider.invalidate(ClientAccess.BearerToken(second))
        #expect(try await provider.bearerToken()?.text != second)
    }

    @Test func codecsRoundTripAndRejectOtherBytes() throws {
        let dates = ["b": Date(timeIntervalSince1970: 1.5), "a": Date(timeIntervalSince1970: 0)]
        let bytes = try Codec<[String: Date]>.json.encode(dates)
        #expect(
            try Codec.string.decode(bytes)
                == #"{"a":"1970-01-01T00:00:00.000Z","b":"1970-01-01T00:00:01.500Z"}"#
        )
        #expect(try Codec<[String: Date]>.json.decode(bytes) == dates)
        #expect(throws: MartletError.self) { try Codec<Int>.json.decode(bytes) }
        #expect(throws: MartletError.self) { try Codec.string.decode([0xff]) }
    }
}
