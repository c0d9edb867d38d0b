import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletHost
import MartletModel
import MartletMonitoring

extension Audit {
    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Check the audit log's hash chain, and print its head.",
            discussion: """
                Keep the head outside the cluster and pass it to the next run: only then are a removed \
                end and a rewritten log detected. The exit code is 1 if the chain is broken, and 2 if \
                it is intact but starts after the given head.

                Examples:
                  martlet audit verify --head "$(cat audit.head)"
                  martlet audit list -o json > audit.jsonl && martlet audit verify --file audit.jsonl
                """
        )

        @Option(
            help: ArgumentHelp("A head that an earlier run printed.", valueName: "sequence:hash")
        )
        var head: String?

        @Option(
            help:
                "Check an export of 'audit list -o json' instead of the cluster; - is standard input."
        )
        var file: String?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        private var savedHead: AuditHead? {
            head.flatMap { AuditHead($0.filter { !$0.isWhitespace && $0 != "\u{feff}" }) }
        }

        func validate() throws {
            guard head != nil, savedHead == nil else { return }
            throw ValidationError(
                "--head must be a sequence number, a colon and 64 hexadecimal digits, as "
                    + "'martlet audit verify' prints it."
            )
        }

        func run() async throws {
            if let file { return try report(verify(file: file)) }
            try await kafka.withClient { client in
                let reader = SystemTopicReader(topic: SystemTopic.audit, client: client)
                while true {
                    if let verifier = try await verify(reader) { return try report(verifier) }
                }
            }
        }

        /// Returns nil if retention overtook the reader, which must then start again.
        private func verify(_ reader: SystemTopicReader) async throws -> AuditVerifier? {
            var verifier = AuditVerifier(saved: savedHead)
            let start = try await reader.start()
            var location = "offset \(start)"
            do {
                try await reader.read(from: start) { offset, value in
                    location = "offset \(offset)"
                    try verifier.add(value)
                    if let first = verifier.firstSequence, first != start {
                        throw AuditFault.outOfSequence(expected: start, found: first)
                    }
                    return true
                }
                location = "its end"
                try verifier.finish(logStart: start)
            } catch let fault as AuditFault {
                guard try await reader.start() == start else { return nil }
                throw failure(fault, at: location)
            }
            return verifier
        }

        private func verify(file: String) throws -> AuditVerifier {
            var verifier = AuditVerifier(saved: savedHead)
            var reader = try LineReader(path: file, alternative: "export the log again")
            var number = 0
            do {
                while let lines = try reader.next() {
                    for line in lines {
                        number += 1
                        let isBlank = line.allSatisfy(" \t".utf8.contains)
                        if !isBlank { try verifier.add(ByteSlice(Array(line))) }
                    }
                }
                try verifier.finish()
            } catch let fault as AuditFault {
                throw failure(fault, at: "line \(number)")
            }
            guard verifier.count > 0 else {
                throw CommandFailure(
                    failure: "there is nothing to verify",
                    cause: "\(file == "-" ? "standard input" : file) has no records",
                    fix: "export the log: martlet audit list -o json"
                )
            }
            return verifier
        }

        private func report(_ verifier: AuditVerifier) throws {
            let value: OutputValue = [
                "records": .integer(verifier.count),
                "first_sequence": .integer(verifier.firstSequence),
                "head": .optional(verifier.head?.description),
                "saved_head_confirmed": head == nil ? .null : .flag(verifier.hasSavedHead),
            ]
            value.show(as: output.format) {
                guard let first = verifier.firstSequence, let last = verifier.head else {
                    return Output.message("the audit log has no records")
                }
                let count = Count.of(verifier.count, "record")
                Output.message("verified \(count), from \(first) to \(last.sequence)")
                Output.message("head: \(last)")
            }
            guard let savedHead, !verifier.hasSavedHead else { return }
            throw CommandFailure(
                .degraded,
                failure: "the chain is intact, but cannot be compared with the given head",
                cause: "it starts after record \(savedHead.sequence), as after retention",
                fix: "use a more recent head, or verify an export that contains this one"
            )
        }

        private func failure(_ fault: AuditFault, at location: String) -> CommandFailure {
            let cause =
                switch fault {
                case .malformed: "this is not an audit record as the cluster writes them"
                case .modified(let sequence): "record \(sequence) was modified"
                case .outOfSequence(let expected, let found):
                    "expected record \(expected) but found \(found): records were removed, repeated "
                        + "or reordered"
                case .unlinked(let sequence):
                    "record \(sequence) does not follow from record \(sequence - 1): one was replaced"
                case .rewritten(let head):
                    "record \(head.sequence) differs from the given head: the log was rewritten, or "
                        + "belongs to another cluster"
                case .truncated(let head):
                    "the log was truncated: it ends before record \(head.sequence), the given head"
                }
            return CommandFailure(
                failure: "the audit log fails verification at \(location)",
                cause: cause,
                fix: file == nil
                    ? "compare it with an earlier export, and preserve the nodes' data directories"
                    : "check that the file is unformatted output of 'martlet audit list -o json', "
                        + "without --tenant, --outcome, --from or --to"
            )
        }
    }
}
