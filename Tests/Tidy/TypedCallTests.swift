import Testing

/// A node calls itself through typed operations, and acts on typed errors (docs/design/administration.md).
struct TypedCallTests {
    private static let layers: Set = ["NodeAPI", "Features", "Fronts", "Server"]

    private static let wireClient = LineRule(
        name: "use KeyspaceAPI or KafkaCluster instead of a network client",
        layers: layers,
        // These are clients of other processes.
        exempt: ["Mirroring", "Testing"],
        words: ["EtcdClient", "KafkaClient"],
        caught: ["func read(_ client: EtcdClient) {", "try await KafkaClient.withConnection("],
        spared: ["throw KafkaClientError.timedOut", "let client: any KeyspaceAPI"]
    ) { $0.contains(/(?:^|\W)(?:Etcd|Kafka)Client(?!\w)/) }

    private static let protocolSession = LineRule(
        name: "call ClientConnection, CallerSession or Interpreter instead of a protocol session",
        layers: layers,
        words: ["Session("],
        caught: ["let session = KafkaSession(front, listener: listener)", "HTTP1Session(front),"],
        spared: ["let session = CallerSession(front, listener: listener, internalCaller: nil)"]
    ) { $0.contains(/(?:^|\W)(?:Etcd|HTTP1|Kafka|Cache)Session\(/) }

    private static let errorText = LineRule(
        name: "switch on an error's reason or code instead of its text",
        // The checkers read errors as the manual describes them, independently of the product's table.
        layers: Set(SourceFile.sources.map(\.layer)).subtracting(["Verification"]),
        exempt: ["HistoryCheck"],
        words: [
            "essage", "eason", "description", "summary", "error)", ".refused(", "text.has",
            "= ErrorMapping.", #"contains(""#, #"fix(""#, #"Range(of: ""#, #"== ""#, #"!= ""#,
            "Match(of: /",
        ],
        caught: [
            #"case _ where message.contains("compacted"):"#,
            #"guard APIError(error).message == "no leader" else {"#,
            #"if "\(error)".hasSuffix("not found") {"#,
            #"response.cancelReason.contains("too many")"#,
            #"guard case .refused(_, "no leader") = error else {"#,
            "status?.message.hasSuffix(text) == true", "message?.utf8.starts(with: known)",
            "refusals.contains(where: message.hasPrefix)", "reason.firstRange(of: setting) != nil",
            #"if case .error(let text) = reply, text.hasPrefix("BUSY") {"#,
            "guard status == ErrorMapping.throttled else {", #"message.split(separator: "'")"#,
            #"if text == "ERR max number of clients reached" {"#,
            #"text.contains("cache prefix #")"#, #"fix.hasPrefix("start it again")"#,
            "reply.firstMatch(of: /access the key in keyspace ([a-z]+)/)",
            #"let word = String(reply.prefix { $0 != " " })"#,
            #"Code(rawValue: text.prefix { $0 != " " })"#,
        ],
        spared: [
            "guard error.reason == .compacted else {", #"throw .refused(code, "no leader")"#,
            #"text.hasPrefix("/")"#, "messages.contains(where: isLarge)",
            #"line.path == "cache flush""#, #"label.hasSuffix("PRIVATE KEY")"#,
        ]
    ) { line in
        let subject = /(?:[mM]essage|[rR]eason|description|summary|error\)")\??(?:\.utf8)?/
        let test = /\.(?:contains\(|has\w+fix|starts\(|firstRange|\w+Match\()| [!=]= "[^"]/
        // Whatever its subject is called, a search for several words is a search in a message.
        let phrase = /(?:contains\(|has\w+fix\(|Range\(of: )"[^"]*[a-z] [a-z]/
        let sentence = /(?:[!=]= "|Match\(of: .)[A-Za-z]+ [a-z]+ [a-z]/
        let firstWord = /(?:reply|rawValue: \w+)\.prefix . .0 != " "/
        if line.contains(phrase) || line.contains(sentence) || line.contains(firstWord) {
            return true
        }
        return line.matches(of: subject).contains {
            line[$0.range.upperBound...].starts(with: test)
        }
            || line.contains(/[!=]= ErrorMapping\./) || line.contains("message.split(")
            || line.contains(#".refused(_, ""#)
            || line.contains(/\.(?:error|rejected)\(let text\).* text\.has/)
    }

    private static let textTable = LineRule(
        name: "state an error's reason instead of looking its text up",
        layers: layers,
        words: ["code:"],
        caught: ["throw ClientError.refused(code: 9, text)", "EtcdStatus(code: 9, message: text)"],
        spared: ["EtcdStatus(reason, code: 9, message: text)", "ClientError(.notFound, text)"]
    ) { $0.contains(/(?:refused|EtcdStatus)\(code:/) }

    /// The files that may read an error's text, and why.
    private static let textReaders = [
        "EtcdStatus.swift": "the table for servers that state no reason, such as etcd",
        "EtcdWatch.swift": "a watch's cancellation has its gRPC code in its text",
        "ConnectionFailure.swift": "NIOSSL has BoringSSL's codes only as text",
        "ServiceError.swift": "S3 has one code for all causes of a denial",
        "KubernetesError.swift": "Kubernetes has no code for these",
        "Execution.swift": "SQLite has one code for all errors in a statement",
        "RedisErrorCode.swift": "the table for Redis's error replies, which are only text",
        "CommandError.swift": "the cache's own replies have Redis's form",
        "PrefixNames.swift": "other nodes' findings name a prefix by its ID, in their text",
        "RestoreJobs.swift": "a stored job has only the text of its error",
    ]

    /// The files that connect to another process, and why.
    private static let networkClients = [
        "NodeMachine.swift": "a joining node asks the members to add it",
        "RemoteImportTarget.swift": "the CLI and the mirror import over the network",
    ]

    /// The files that take bytes from another process, and so may create a protocol session.
    private static let acceptors: Set = [
        "Listeners.swift", "EtcdPortHandler.swift", "HTTP1Handler.swift", "TunnelEnd.swift",
        "EtcdConnectionMover.swift",
    ]

    private func namesOfFiles(breaking rule: LineRule) -> [String] {
        let files = SourceFile.sources.filter { !rule.faults(in: [$0]).isEmpty }
        return files.compactMap { $0.path.split(separator: "/").last.map(String.init) }
    }

    @Test func nodeCodeUsesNoNetworkClient() {
        let names = namesOfFiles(breaking: Self.wireClient)
        #expect(names.sorted() == Self.networkClients.keys.sorted(), "\(Self.wireClient.name)")
    }

    @Test func onlyBytesFromAnotherProcessEnterAProtocolSession() {
        let names = Set(namesOfFiles(breaking: Self.protocolSession))
        #expect(names == Self.acceptors, "\(Self.protocolSession.name)")
    }

    @Test func errorTextIsReadOnlyWhereAProtocolHasNoCode() {
        let names = namesOfFiles(breaking: Self.errorText)
        #expect(names.sorted() == Self.textReaders.keys.sorted(), "\(Self.errorText.name)")
    }

    /// The exception decodes what a node of the previous release sends.
    @Test func aNodeStatesTheReasonsOfItsOwnErrors() {
        #expect(
            namesOfFiles(breaking: Self.textTable) == ["ForwardedMessages.swift"],
            "\(Self.textTable.name)"
        )
    }

    @Test(arguments: [wireClient, protocolSession, errorText, textTable])
    func theRuleFindsWhatItShould(_ rule: LineRule) {
        for line in rule.caught + rule.spared {
            let faults = rule.faults(in: [SourceFile(layer: "Features", lines: [line])])
            #expect(faults.isEmpty == rule.spared.contains(line), "\(line)")
        }
    }
}
