import ArgumentParser
import MartletCLISupport
import MartletNodeSettings
import MartletRemote

struct ObjectStoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "object-store",
        abstract: "Test an object store, and inspect or recover its tiered topics.",
        subcommands: [
            Check.self, Status.self, Recover.self, Release.self, Adopt.self, Rewrap.self, Copy.self,
        ]
    )

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Test that a directory or bucket can do everything that Martlet needs.",
            discussion: """
                Writes, reads, lists and deletes objects below a new 'check-…' prefix, and touches \
                nothing else. It needs no running node. \(ObjectStoreOptions.localNodeHelp)
                """
        )

        @Option(
            help: ArgumentHelp(
                "Also measure the upload and download of an object of this size, such as 256MiB.",
                valueName: "size"
            )
        )
        var bytes: String?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions

        func run() async throws { try await Interruption.cancelling(check) }

        private func check() async throws {
            let size = try measuredSize()
            let probe = ObjectStoreProbe(store: try store.open(orLocalNode: true))
            let speed = try await probe.run(largeBytes: size) { output.step("ok  \($0)") }
            var result: OutputValue = ["location": .text(probe.store.location), "ok": .flag(true)]
            if let size {
                let (up, down) = (Double(size) / speed.upload, Double(size) / speed.download)
                result = result.appending([
                    .init(name: "bytes", value: .integer(size)),
                    .init(name: "upload_bytes_per_second", value: .integer(Int64(up))),
                    .init(name: "download_bytes_per_second", value: .integer(Int64(down))),
                ])
                let rates = [up, down].map { NumberText.decimal($0 / 1_048_576, 1) + " MiB/s" }
                output.step("upload \(rates[0]), download \(rates[1])")
            }
            output.show(result, message: "\(probe.store.location) works")
        }

        private func measuredSize() throws(CLIError) -> Int? {
            guard let bytes else { return nil }
            let limit = ObjectLimits.maxParts * ObjectLimits.partBytes
            if let size = ByteSize.bytes(in: bytes), (1...limit).contains(size) { return size }
            throw CLIError(
                failure: "invalid size '\(bytes)' for --bytes",
                cause: "expected from 1 byte to \(limit >> 30) GiB",
                fix: "--bytes 256MiB"
            )
        }
    }
}
