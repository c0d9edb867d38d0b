import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

extension KV {
    struct Txn: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "txn",
            abstract: "Run a transaction from standard input, in the format of 'etcdctl txn'.",
            discussion: """
                The input has comparisons, the requests to run if all hold, and the requests to run \
                otherwise. An empty line ends each of the three sections. A comparison is value, \
                version, create, mod or lease of a key, then =, !=, < or >, and a value. Requests are \
                etcdctl's get, put and del. The result starts with SUCCESS or FAILURE, and both exit with 0.

                Example:
                  printf '%s\\n' 'create("lock") = "0"' '' 'put lock me' '' 'get lock' '' |
                    martlet kv txn
                """
        )

        @Flag(name: .shortAndLong, help: "Prompt for each section, as on a terminal.")
        var interactive = false

        @Option(name: .shortAndLong, help: "The output format. (default: raw keys and values)")
        var output: OutputFormat?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            let script = try readScript()
            do {
                try await run(script)
            } catch let failure as CommandFailure {
                throw failure.needing(Self.needs(of: script.request, in: failure.denial?.keyspace))
            }
        }

        private static func needs(of request: TxnRequest, in keyspace: String?) -> [Denial.Need] {
            var read = request.compare.map { (key: $0.key, end: $0.rangeEnd) }
            var written: [(key: ByteSlice, end: ByteSlice)] = []
            for operation in request.success + request.failure {
                switch operation.request {
                case .requestRange(let range): read.append((range.key, range.rangeEnd))
                case .requestPut(let put):
                    written.append((put.key, .empty))
                    if put.prevKv { read.append((put.key, .empty)) }
                case .requestDeleteRange(let range):
                    written.append((range.key, range.rangeEnd))
                    if range.prevKv { read.append((range.key, range.rangeEnd)) }
                default: break
                }
            }
            return [("read", read), ("write", written)].filter { !$0.1.isEmpty }.map {
                Denial.Need($0.0, onKeys: $0.1, in: keyspace)
            }
        }

        private func run(_ script: TxnScript) async throws {
            let deletions = (script.success + script.failure).compactMap(\.deletion)
            if deletions.contains(where: \.isEverything) {
                try KeyScope(.empty, isPrefix: true).requireConsent(to: "deleting", confirmation)
            }
            try await etcd.withClient(.keyspace) { client, target in
                let request = script.request
                if confirmation.previews {
                    // Both branches are authorized, and without a comparison the second never runs.
                    for branch in [request.success, request.failure] {
                        let _: TxnResponse = try await client.call(
                            .txn,
                            TxnRequest(failure: branch)
                        )
                    }
                }
                let keyspace = target.keyspace ?? KeyspaceName.ofDefault
                if !deletions.isEmpty { try KeyScope.requireDeletable(in: keyspace) }
                let plan = LossPlan(
                    "run the transaction in keyspace \(keyspace)",
                    effects: deletions.map { "if its branch runs, this deletes \($0.subject)" }
                )
                let isApproved = try confirmation.approve(plan, isSelfEvident: true)
                let response: TxnResponse = try await client.call(
                    .txn,
                    isApproved ? request : TxnRequest(compare: request.compare)
                )
                show(response, of: response.succeeded ? script.success : script.failure)
            }
        }

        private func readScript() throws(CLIError) -> TxnScript {
            let prompts = interactive || InputFile().isTerminal
            var reader = LineReader(alternative: "save the transaction as UTF-8")
            var script = TxnScript()
            var prompted: Int?
            while !(prompts && script.isComplete) {
                if prompts, prompted != script.section {
                    Output.writeError(TxnScript.sections[script.section] + ":\n")
                    prompted = script.section
                }
                guard let lines = try reader.next() else { break }
                for line in lines { try script.add(line) }
            }
            guard script.isComplete else {
                throw CLIError(
                    failure: "the transaction is incomplete",
                    cause: "the input ends within the \(TxnScript.sections[script.section])",
                    fix: "nothing was changed; end each of the three sections with an empty line"
                )
            }
            return script
        }

        private func show(_ response: TxnResponse, of operations: [TxnScript.Operation]) {
            let results = zip(operations, response.responses).map { $0.result($1) }
            let value: OutputValue = [
                "succeeded": .flag(response.succeeded), "applied": .flag(!confirmation.dryRun),
                "revision": .integer(response.header?.revision),
                "responses": .list(results.map(\.value)),
            ]
            value.show(as: output ?? .table) {
                let branch = response.succeeded ? "SUCCESS" : "FAILURE"
                Output.message(confirmation.dryRun ? "would run the \(branch) requests" : branch)
                for line in results.flatMap({ [ByteSlice.empty] + $0.lines }) {
                    Output.line(
                        output == nil ? line : ByteSlice(TerminalText.escape(bytes: line.array))
                    )
                }
            }
        }
    }
}

extension TxnScript.Operation {
    fileprivate var deletion: DeleteRangeRequest? {
        guard case .requestDeleteRange(let deletion) = request else { return nil }
        return deletion
    }

    /// The response as data, and as the lines that etcdctl prints.
    fileprivate func result(_ response: ResponseOp) -> (value: OutputValue, lines: [ByteSlice]) {
        func fields(_ pairs: [KeyValue], withValue: Bool = true) -> OutputValue {
            .list(pairs.map { .fields($0.fields(withValue: withValue)) })
        }
        func lines(_ pairs: [KeyValue]) -> [ByteSlice] {
            pairs.flatMap { printsOnlyValues ? [$0.value] : [$0.key, $0.value] }
        }
        switch (request, response.response) {
        case (.requestRange(let get), .responseRange(let found)):
            let value: OutputValue = [
                "type": .text("get"), "count": .number(found.count), "more": .flag(found.more),
                "kvs": fields(found.kvs, withValue: !get.keysOnly),
            ]
            return (value, get.countOnly ? [ByteSlice("\(found.count)")] : lines(found.kvs))
        case (_, .responsePut(let put)):
            let previous = [put.prevKv].compactMap(\.self)
            let value: OutputValue = ["type": .text("put"), "prev_kvs": fields(previous)]
            return (value, [ByteSlice("OK")] + lines(previous))
        case (_, .responseDeleteRange(let deletion)):
            let value: OutputValue = [
                "type": .text("del"), "deleted": .number(deletion.deleted),
                "prev_kvs": fields(deletion.prevKvs),
            ]
            return (value, [ByteSlice("\(deletion.deleted)")] + lines(deletion.prevKvs))
        default: return (.null, [])
        }
    }
}

extension DeleteRangeRequest {
    /// etcd reads an end of NUL as the end of the keyspace.
    private var isOpenEnded: Bool { rangeEnd.array == [0] }

    fileprivate var isEverything: Bool { isOpenEnded && key.array == [0] }

    fileprivate var subject: String {
        guard !isEverything else { return "all keys" }
        let (first, end) = (TerminalText.escape(bytes: key.array), rangeEnd.array)
        guard !end.isEmpty else { return "key '\(first)'" }
        return "the keys from '\(first)' "
            + (isOpenEnded ? "on" : "to before '\(TerminalText.escape(bytes: end))'")
    }
}
