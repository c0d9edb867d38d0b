import Foundation
import MartletHost
import MartletModel
import NIOHTTP1
import Testing

@testable import MartletRemote

/// What differs on Azure and Google; the conformance suite has the signatures and token exchanges.
@Suite(.timeLimit(.minutes(1))) struct ProviderTests {
    private typealias Reply = MockServer.Reply

    private static let key = String(repeating: "a2V5", count: 8)

    private func settings(
        _ provider: ObjectStoreSettings.Provider,
        at endpoint: String? = nil
    ) throws -> ObjectStoreSettings.Bucket {
        var settings = try bucket("box", at: endpoint)
        (settings.provider, settings.account) = (provider, provider == .azure ? "acct" : nil)
        return settings
    }

    private func store(
        _ settings: ObjectStoreSettings.Bucket,
        _ environment: [String: String] = ["AZURE_STORAGE_KEY": key]
    ) throws -> BucketStore {
        let policy = RetryPolicy(firstBackoff: .microseconds(10))
        return try BucketStore(settings, environment: environment, authorities: nil, policy: policy)
    }

    private static func page(
        _ names: [String],
        marker: String = "",
        isFolder: Bool = false
    ) -> Reply {
        let properties =
            "<Properties><Last-Modified>Sun, 06 Nov 1994 08:49:37 GMT</Last-Modified>"
            + "<Content-Length>1</Content-Length></Properties>"
            + "<Metadata>\(isFolder ? "<hdi_isfolder>true</hdi_isfolder>" : "")</Metadata>"
        let blobs = names.map { "<Blob><Name>\($0)</Name>\(properties)</Blob>" }.joined()
        return Reply(
            body: "\u{feff}<EnumerationResults><Blobs>\(blobs)</Blobs>"
                + "<NextMarker>\(marker)</NextMarker></EnumerationResults>"
        )
    }

    @Test func hostsFollowFromTheLocationAndNotFromAmazonsVariables() throws {
        let variables = CloudVariables(["AWS_ENDPOINT_URL": "http://s3.test", "AWS_REGION": "/"])
        for (settings, expected) in [
            (try settings(.google), "storage.googleapis.com/box/k"),
            (try settings(.azure), "acct.blob.core.windows.net/box/k"),
            (try settings(.azure, at: "https://acct.blob.test"), "acct.blob.test/box/k"),
            (try settings(.azure, at: "http://127.0.0.1:1"), "127.0.0.1:1/acct/box/k"),
        ] {
            let configuration = try BucketConfiguration(settings, environment: variables)
            #expect(configuration.host + configuration.path(of: "k") == expected)
        }
        #expect(
            Date(timeIntervalSince1970: 784_111_777).httpDate == "Sun, 06 Nov 1994 08:49:37 GMT"
        )
    }

    @Test func anAzureSecretHasThreeForms() throws {
        func parse(_ text: String) -> Credentials? {
            try? AzureSecret(account: "acct", host: "acct.blob.core.windows.net").credentials(
                in: text,
                of: "f"
            )
        }
        let key = SharedKey(account: "acct", key: ByteSlice(String(repeating: "key", count: 8)))
        let connection = "AccountName=acct;AccountKey=\(Self.key);EndpointSuffix=core.windows.net"
        for text in [Self.key + "\r\n", "\"\(Self.key)\"", connection] {
            #expect(parse(text) == .sharedKey(key))
        }
        for text in ["?sp=r&sig=a+b", "SharedAccessSignature=sp=r&sig=a%2Bb;"] {
            #expect(parse(text) == .sharedAccessSignature("sp=r&sig=a%2Bb"))
            #expect(parse(text)?.secrets == ["a%2Bb", "a+b"])
        }
        for text in [
            "", "word", "sp=r&sig=", "https://acct.test/box?sp=r&sig=a", "sp=r&sig=a b",
            connection.replacing("=acct", with: "=other"), connection + ".test",
            connection + ";BlobEndpoint=http://127.0.0.1:1/acct",
        ] {
            #expect(parse(text) == nil, "\(text)")
        }
    }

    @Test func aListingWithoutAMarkerSkipsToItsStart() async throws {
        let server = try await MockServer(
            Self.page(["a", "b"], marker: "1"),
            Self.page([], marker: "2"),
            Self.page(["c/", "d"], marker: "3")
        )
        let page = try await store(settings(.azure, at: server.url)).list(
            prefix: "",
            after: "b",
            limit: 2
        )
        #expect(page.objects.map(\.key) == ["d"] && page.next == "d" && page.marker == "3")
    }

    @Test func aListingRequestsEachPageOnce() async throws {
        let server = try await MockServer(Self.page(["a"], marker: "1"), Self.page(["b"]))
        var keys: [String] = []
        try await store(settings(.azure, at: server.url)).forEachObject(prefix: "") {
            keys.append($0.key)
        }
        #expect(keys == ["a", "b"])
        #expect(server.requests.map { $0.head.uri.contains("&marker=1&") } == [false, true])
        #expect(server.requests[0].head.headers["x-ms-version"] == ["2019-02-02"])
    }

    @Test(arguments: [
        ("AuthenticationFailed", "AuthenticationErrorDetail", "expiry"),
        ("AuthorizationFailure", "Message", "network rules"),
        ("AuthorizationPermissionMismatch", "Message", "on the container box"),
        ("AccessDenied", "Details", "on the container box"),
    ])
    func aDenialHasItsDetails(code: String, element: String, fix: String) async throws {
        let body: String = "<Error><Code>\(code)</Code><\(element)>the reason</\(element)></Error>"
        let server = try await MockServer(Reply(status: 403, body: body))
        let error = await failure { try await store(settings(.azure, at: server.url)).put("k", "") }
        #expect(error?.message.hasSuffix("(the reason)") == true)
        #expect(error?.fix?.contains(fix) == true)
    }

    @Test func aFailureOnAzureIsNeverAbsence() async throws {
        let cases: [(Reply, ObjectStoreError.Kind)] = [
            (Reply(status: 404, headers: ["x-ms-error-code": "ContainerNotFound"]), .misconfigured),
            (Reply(status: 404), .misconfigured),
            (Reply(status: 503, headers: ["x-ms-error-code": "BlobNotFound"]), .unavailable),
            (
                Reply(status: 403, headers: ["x-ms-error-code": "AuthenticationFailed"]),
                .accessDenied
            ),
        ]
        for (reply, kind) in cases {
            let server = try await MockServer(reply)
            let store = try self.store(settings(.azure, at: server.url))
            #expect(await failure { _ = try await store.head("k") }?.kind == kind)
            #expect(await failure { try await store.delete("k") }?.kind == kind)
        }
        let listings: [(Reply, ObjectStoreError.Kind)] = [
            (Reply(body: "\u{feff}<?xml version=\"1.0\"?><Enum"), .unavailable),
            (Reply(body: "<EnumerationResults/>"), .unavailable),
            (
                Reply(body: Self.page(["a"]).body.replacing("NextMarker", with: "Other")),
                .unavailable
            ),
            (Self.page(["a"], isFolder: true), .misconfigured),
        ]
        for (reply, kind) in listings {
            let server = try await MockServer(reply)
            let store = try self.store(settings(.azure, at: server.url))
            #expect(
                await failure { _ = try await store.list(prefix: "", after: nil, limit: 1) }?.kind
                    == kind
            )
        }
    }

    @Test(arguments: [ObjectStoreSettings.Provider.azure, .google])
    func aMetadataServiceIsUsedOnlyOnRequestAndARejectedTokenIsReplaced(
        provider: ObjectStoreSettings.Provider
    ) async throws {
        let metadata = try await MockServer(
            Reply(status: 503),
            Reply(body: #"{"access_token": "one", "expires_in": "3600"}"#),
            Reply(body: #"{"access_token": "two", "expires_in": 3600}"#)
        )
        let server = try await MockServer(Reply(), Reply(status: 401), Reply())
        let variables = [
            "GCE_METADATA_HOST": metadata.url, "AZURE_POD_IDENTITY_AUTHORITY_HOST": metadata.url,
        ]
        var settings = try settings(provider, at: server.url)
        #expect(throws: CLIError.self) { try self.store(settings, variables) }
        settings.auth = .instance
        let store = try self.store(settings, variables)
        for _ in 0..<3 { try await store.delete("k") }
        let tokens = server.requests.flatMap { $0.head.headers["authorization"] }
        #expect(tokens == ["Bearer one", "Bearer one", "Bearer two", "Bearer two"])
    }
}
