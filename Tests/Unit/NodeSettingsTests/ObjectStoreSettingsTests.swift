import MartletNodeSettings
import Testing

@Suite struct ObjectStoreSettingsTests {
    private func store(
        _ flags: String,
        _ variables: [String: String] = [:]
    ) throws -> ObjectStoreSettings {
        let words = ["--dev"] + flags.split(separator: " ").map(String.init)
        return try Settings(flags: words, environment: variables).nodeConfiguration().objectStore
    }

    @Test func theDefaultIsInTheDataDirectory() throws {
        let exported = ["MARTLET_OBJECT_STORE_REGION": "eu-west-1"]
        #expect(try store("--data-dir /d", exported) == .embedded(path: "/d/objects"))
    }

    @Test func aDirectoryIsAPathOrAURL() throws {
        #expect(try store("--object-store file:///a%20b") == .directory(path: "/a b"))
        #expect(try store("--object-store ~/a@b", ["HOME": "/h"]) == .directory(path: "/h/a@b"))
    }

    @Test(arguments: [
        "=", "=s3:/bucket", "=s3://", "=s3://a", "=gs://bucket", "=file://host/a", "=file:a",
        "-region=eu-west-1", "=/a --object-store-ca-file=f", "=s3://abc --object-store-region=a/b",
        "=s3://abc --object-store-endpoint=host:9000",
        "=s3://abc --object-store-endpoint=http://h/abc",
        "=s3://abc --object-store-addressing=dns",
    ])
    func mistakesAreRejected(flags: String) {
        #expect(throws: CLIError.self) { try store("--object-store" + flags) }
    }
}
