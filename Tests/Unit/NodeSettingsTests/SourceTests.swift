import MartletNodeSettings
import Foundation
import Testing

@Suite struct PrecedenceTests {
    @Test func flagsOverrideVariablesWhichOverrideTheFile() throws {
        let given = try settings(
            "--dev --rack flag",
            environment: [
                "MARTLET_RACK": "variable", "MARTLET_DATA_DIR": "variable", "MARTLET_CONFIG": "f",
            ],
            file: "rack: file\ndata-dir: file\nmax-txn-ops: 7\n"
        )
        let node = try given.nodeConfiguration()
        #expect((node.rack, node.dataDirectory, node.txnOperationsMax) == ("flag", "variable", 7))
        let origins = ["rack", "data-dir", "max-txn-ops", "log-level"].map { name in
            given.rows.first { $0.name == name }?.value?.origin
        }
        #expect(origins == [.flag, .environment, .file(path: "f", line: 3), .builtIn])
    }

    @Test func aHigherSourceReplacesAListUnderEitherName() throws {
        let file = "listen-client-urls: http://a:1,http://a:2\n"
        let node = try node("--config-file f --etcd b:3", file: file)
        #expect(node.listenerSummaries == ["etcd/default b:3"])
    }

    @Test func martletVariablesOverrideEtcdVariables() throws {
        let node = try node("", environment: ["ETCD_NAME": "a", "MARTLET_NAME": "b"])
        #expect((node.name, node.dataDirectory) == ("b", "b.etcd"))
    }

    @Test(arguments: ["--dev", "--name n1 --data-dir d --cluster n1=a:1"])
    func martletsMembershipIgnoresEtcdVariablesButNoSecuritySetting(flags: String) throws {
        let node = try node(flags, environment: ["ETCD_NAME": "other"])
        #expect(node.name == "n1" && node.warnings.map(\.setting) == ["ETCD_NAME"])
        expectError("ETCD_CERT_FILE would not apply", flags, environment: ["ETCD_CERT_FILE": "c"])
    }

    @Test func theVariablesOfClientsAndServicesAreIgnored() throws {
        let names = """
            PASSWORD USER ENDPOINTS CONTEXT CONTEXTS SOURCE_PASSWORD TARGET_PASSWORD HTTP_ENDPOINTS
            TOKEN USE_PROXY PORT PORT_2379_TCP_ADDR SERVICE_HOST SERVICE_PORT_ETCD HEADLESS_SERVICE_HOST
            """.split(whereSeparator: \.isWhitespace)
        let environment = Dictionary(uniqueKeysWithValues: names.map { ("MARTLET_\($0)", "a") })
            .merging(["ETCD_SERVICE_PORT": "1", "MARTLET_RACK": ""]) { $1 }
        #expect(try node("--dev", environment: environment).warnings.isEmpty)
    }

    @Test func anUnknownEtcdVariableIsAWarningAsInEtcd() throws {
        let warnings = try node("", environment: ["ETCD_NAME": "a", "ETCD_DATADIR": "d"]).warnings
        #expect(
            warnings.map(\.message) == ["unknown variable is ignored; did you mean ETCD_DATA_DIR?"]
        )
    }
}

@Suite struct FlagTests {
    @Test(arguments: ["--dev --rack a", "-dev=true -rack=a", "--rack=a --dev --"])
    func flagsFollowGoSyntax(flags: String) throws {
        #expect(try node(flags).rack == "a")
    }

    @Test func aRepeatedFlagKeepsTheLastValueAndWarns() throws {
        let node = try node("--dev --rack a --rack b")
        #expect(node.rack == "b")
        #expect(node.warnings.map(\.message) == ["flag is repeated: using 'b' instead of 'a'"])
    }

    @Test(arguments: [
        ("--dve", "did you mean '--dev'?"), ("--rack --dev", "missing value for --rack"),
        ("--dev --rack", "missing value"), ("--client-cert-auth true", "--client-cert-auth=true"),
        ("--dev martlet.yaml", "--config FILE"), ("--dev=maybe", "true or false"),
        ("--dev --data-dir=", "--data-dir is empty"),
        ("--dev --cert-file c --key-file k --client-ca-file=", "--client-ca-file is empty"),
    ])
    func invalidFlagsAreExplained(flags: String, fragment: String) { expectError(fragment, flags) }
}

@Suite struct FileTests {
    @Test(arguments: [
        "# a node\r\nrack = \"a #1\"  # its zone\r\netcd=[::1]:1\r\n",
        "; a node\n\track\u{a0}= 'a #1'\n\n--etcd = [::1]:1",
        "export MARTLET_RACK=\"a #1\"\nETCD_DATA_DIR=d\nMARTLET_ETCD=[::1]:1\n",
        "# a node\nrack: 'a #1'  # its zone\netcd: '[::1]:1'\n",
        "---\r\nrack: \"a #1\"\r\netcd:\r\n  - \"[::1]:1\"\r\nname:\r\n",
        "{\"rack\": \"a #1\", \"etcd\": [\"[::1]:1\"]}",
    ])
    func everyFormatGivesTheSameSettings(file: String) throws {
        let node = try node("--dev --config f", file: file)
        #expect(node.rack == "a #1")
        #expect(node.clientURLs == ["http://[::1]:1"])
        #expect(node.warnings == [])
    }

    @Test func theClusterMayBeAMapping() throws {
        let file = "name: a\ndata-dir: d\ncluster:\n  b: h:2\n  a: h:1\n"
        #expect(try node("--config f", file: file).members.map(\.peer?.port) == [1, 2])
    }

    @Test(arguments: [
        ("nmae = n1", "f:1: unknown key 'nmae'"), ("data_dir: d", "did you mean 'data-dir'?"),
        ("\nrack = a\nrack = b", "rack (f:2) and rack (f:3)"),
        ("rack: a\nrack: b", "f:2: invalid YAML"),
        ("rack: [a, b]", "set twice"), ("name", "f:1: the line is not a setting"),
        ("[server]\nrack = a", "f:1: the line is not a setting"),
        ("rack:a", "space after the colon"),
        ("etcd:\n\t- a:1", "indent with spaces"),
        ("rack:\n  zone: a", "'rack' needs a plain value"),
        ("rack = \"a", "closing quote"), ("rack = “a”", "typographic quotes"),
        ("rack = \u{fffd}", "not valid UTF-8"), ("r\0a\0", "not a text file"),
        ("rack:\u{a0}a\nname: b", "non-breaking space"), ("config: g", "cannot name another"),
        ("\nmax-txn-ops: many", "'many' for max-txn-ops (f:2)"),
    ])
    func invalidFilesNameTheLineAndCause(file: String, fragment: String) {
        expectError(fragment, "--dev --config f", file: file)
    }

    @Test func aCommentInsideAnUnquotedValueCausesAWarning() throws {
        let node = try node("--dev --config f", file: "rack = a#1")
        #expect(node.rack == "a")
        #expect(node.warnings.count == 1)
    }

    @Test(
        arguments: [
            [0xc3, 0xa9, 0x0a], [0xef, 0xbb, 0xbf, 0xc3, 0xa9, 0x0a],
            [0xff, 0xfe, 0xe9, 0, 0x0a, 0], [0xfe, 0xff, 0, 0xe9, 0, 0x0a],
        ] as [[UInt8]]
    )
    func byteOrderMarksSelectTheEncoding(bytes: [UInt8]) {
        #expect(TextFile.decode(bytes) == "é\n")
    }

    @Test func theHomeDirectoryIsExpanded() throws {
        #expect(
            try node("--dev --data-dir=~/d", environment: ["HOME": "/h"]).dataDirectory == "/h/d"
        )
    }

    /// The release read `"a#b"` as the relative path `"a`, and may have stored data there.
    @Test func dataUnderTheReleasedReadingOfAPathStaysInUse() throws {
        let name = "martlet-test-\(UUID().uuidString)"
        let file = "data-dir = \"\(name)#1\""
        #expect(try node("--dev --config f", file: file).dataDirectory == "\(name)#1")
        try FileManager.default.createDirectory(
            atPath: "\"\(name)",
            withIntermediateDirectories: false
        )
        defer { try? FileManager.default.removeItem(atPath: "\"\(name)") }
        try "{}".write(toFile: "\"\(name)/node.json", atomically: false, encoding: .utf8)
        #expect(try node("--dev --config f", file: file).dataDirectory == "\"\(name)")
    }
}
