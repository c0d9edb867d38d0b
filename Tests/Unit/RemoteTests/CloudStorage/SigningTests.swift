import Foundation
import MartletModel
import Testing

@testable import MartletRemote

@Suite struct SigningTests {
    private static func date(_ text: String) throws -> Date {
        try Date.ISO8601FormatStyle(dateSeparator: .omitted, timeSeparator: .omitted).parse(text)
    }

    /// The examples of "Signature Calculations for the Authorization Header" in S3's API reference.
    @Test func amazonsExamples() throws {
        let credentials = try #require(
            AWSCredentials(
                accessKey: "AKIAIOSFODNN7EXAMPLE",
                secretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                sessionToken: nil
            )
        )
        let time = try Self.date("20130524T000000Z")
        func signature(
            _ path: String,
            query: [String: String] = [:],
            range: String? = nil
        ) -> String {
            var headers = ["host": "examplebucket.s3.amazonaws.com"]
            headers["range"] = range
            let signed = RequestSigner(credentials: credentials, region: "us-east-1").sign(
                method: "GET",
                path: path,
                query: RequestSigner.encode(query: query),
                headers: headers,
                payloadHash: RequestSigner.hash(.empty),
                at: time
            )
            return String(signed["authorization", default: ""].suffix(64))
        }
        #expect(
            signature("/test.txt", range: "bytes=0-9")
                == "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
        )
        #expect(
            signature("/", query: ["lifecycle": ""])
                == "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"
        )
        #expect(
            signature("/", query: ["prefix": "J", "max-keys": "2"])
                == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"
        )
    }

    private struct Vector: Decodable {
        var key: String?
        var query: [String: String]
        var method: String
        var path: String
        var headers: [String: String]
    }

    @Test func botocoreSignsAwkwardKeysAlike() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Vectors/signatures.json")
        let vectors = try JSONDecoder().decode([Vector].self, from: Data(contentsOf: file))
        #expect(vectors.count == 40)
        let configuration = try BucketConfiguration(
            bucket("bucket", at: "https://s3.test"),
            environment: CloudVariables([:])
        )
        for vector in vectors {
            let credentials = AWSCredentials(
                accessKey: "AKIDEXAMPLE",
                secretKey: "secret/example+",
                sessionToken: vector.headers["x-amz-security-token"]
            )
            let signer = RequestSigner(credentials: try #require(credentials), region: "eu-west-1")
            let signed = signer.sign(
                method: vector.method,
                path: configuration.path(of: vector.key),
                query: RequestSigner.encode(query: vector.query),
                headers: ["host": configuration.host],
                payloadHash: RequestSigner.hash(.empty),
                at: try Self.date(vector.headers["x-amz-date", default: ""])
            )
            #expect(configuration.path(of: vector.key) == vector.path)
            #expect(signed == vector.headers)
        }
    }
}
