import Foundation
import MartletHost
import NIOHTTP1
import Synchronization
import Testing

@testable import MartletRemote

@Suite(.timeLimit(.minutes(1))) final class CredentialTests: Sendable {
    private let file = FileManager.default.temporaryDirectory.appending(path: "secret-\(UUID())")
        .path
    private let clock = Mutex(Date(timeIntervalSince1970: 0))

    deinit { try? FileManager.default.removeItem(atPath: file) }

    private func write(_ text: String) throws {
        try text.write(toFile: file, atomically: true, encoding: .utf8)
    }

    private static func grant(_ token: String, untilHour hour: Int) -> MockServer.Reply {
        MockServer.Reply(
            body: "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</AccessKeyId>"
                + "<SecretAccessKey>s</SecretAccessKey><SessionToken>\n \(token)\n</SessionToken>"
                + "<Expiration>1970-01-01T0\(hour):00:00Z</Expiration>"
                + "</Credentials></AssumeRoleWithWebIdentityResult></R>"
        )
    }

    private func store(on server: MockServer, sts: MockServer) throws -> BucketStore {
        let environment = [
            "AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": "arn:role",
            "AWS_ENDPOINT_URL_STS": sts.url,
        ]
        return try server.store(environment: environment) { self.clock.withLock { $0 } }
    }

    @Test func aWebIdentityIsRenewedBeforeItExpires() async throws {
        let sts = try await MockServer(
            Self.grant("one", untilHour: 1),
            Self.grant("two", untilHour: 2)
        )
        let server = try await MockServer(.init())
        let store = try store(on: server, sts: sts)
        func sessionToken() async throws -> String? {
            try await store.delete("k")
            return server.requests.last?.head.headers.first(name: "x-amz-security-token")
        }
        try write("first\n")
        #expect(try await [sessionToken(), sessionToken()] == ["one", "one"])
        try write("second")
        clock.withLock { $0 += 2_000 }
        while try await sessionToken() != "two" {}
        #expect(sts.requests.map { $0.body.split(separator: "=").last } == ["first", "second"])
    }

    @Test func validCredentialsOutliveAFailingSTS() async throws {
        let sts = try await MockServer(
            Self.grant("one", untilHour: 1),
            .init(
                status: 400,
                body: "<R><Error><Code>Bad</Code><Message>a jwt</Message></Error></R>"
            )
        )
        let server = try await MockServer(.init())
        let store = try store(on: server, sts: sts)
        try write("jwt")
        try await store.delete("k")
        clock.withLock { $0 += 2_000 }
        while sts.requests.count < 2 { try await store.delete("k") }
        try await store.delete("k")
        clock.withLock { $0 += 1_600 }
        let error = await failure { try await store.delete("k") }
        #expect(
            error?.kind == .accessDenied && error?.message.hasSuffix("Bad (a [secret])") == true
        )
    }

    @Test func aRotatedFileIsReadAfterARejection() async throws {
        let server = try await MockServer(.error(403, "InvalidAccessKeyId"), .init())
        try write("aws_access_key_id=old\naws_secret_access_key=s")
        let store = try server.store(environment: ["AWS_SHARED_CREDENTIALS_FILE": file])
        try write("aws_access_key_id=new\naws_secret_access_key=s")
        try await store.delete("k")
        #expect(
            server.requests.last?.head.headers["authorization"].first?.contains("=new/") == true
        )
    }

    @Test func aFileHasProfiles() throws {
        let text =
            "# keys\r\n[default]\r\naws_access_key_id = a\r\n; aws_secret_access_key = hunter2\r\n\r\n"
            + "[profile b] # other\r\n AWS_ACCESS_KEY_ID=\"b\"\r\naws_secret_access_key = x=y \r\n"
        let parsed = try AWSProfile(profile: "b").credentials(in: text, of: "f")
        #expect(
            parsed
                == AWSCredentials(accessKey: "b", secretKey: "x=y", sessionToken: nil).map(
                    Credentials.aws
                )
        )
        #expect(!"\(parsed) \(String(reflecting: [parsed]))".contains("x=y"))
        let error = #expect(throws: CLIError.self) {
            try AWSProfile(profile: "default").credentials(in: text, of: "f")
        }
        #expect(error?.report.contains("hunter2") == false)
    }

    @Test func amazonsHostsAreDerivedFromTheRegion() throws {
        func address(
            _ settings: ObjectStoreSettings.Bucket,
            _ variables: [String: String] = [:]
        ) throws
            -> String
        {
            let configuration = try BucketConfiguration(
                settings,
                environment: CloudVariables(variables)
            )
            return "\(configuration.scheme)://\(configuration.host)\(configuration.path(of: "k"))"
        }
        #expect(
            try address(bucket("abc", prefix: "p")) == "https://abc.s3.us-east-1.amazonaws.com/p/k"
        )
        #expect(
            try address(bucket("a.b"), ["AWS_REGION": "cn-north-1"])
                == "https://s3.cn-north-1.amazonaws.com.cn/a.b/k"
        )
        #expect(
            try address(bucket("abc"), ["AWS_ENDPOINT_URL": "http://[::1]:80/"])
                == "http://[::1]/abc/k"
        )
        #expect(
            try address(bucket("abc", at: "https://s3.test:9000", addressing: .virtual))
                == "https://abc.s3.test:9000/k"
        )
        #expect(throws: CLIError.self) { try address(bucket("abc", prefix: "../other")) }
    }
}
