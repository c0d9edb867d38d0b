import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletFormats
import MartletHost
import MartletModel
import MartletMonitoring
import MartletSystemEnvironment

struct ProfileCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "profile",
        abstract: "Save a node's CPU profile for pprof, and show its memory by subsystem.",
        discussion: """
            It profiles the node that it connects to, so name one in --endpoints. It needs a cluster \
            admin and the admin API. Function names come from the martlet.debug of the node's build. \
            Without that file, it saves the profile with addresses and exits with 2.

            Example:
              martlet debug profile cpu.pprof --duration 30s
              go tool pprof -top cpu.pprof
            """
    )

    @Argument(help: "The file to create. (default: martlet-cpu-TIME.pprof)")
    var file: String?

    @Option(
        help: "How long to sample, at most 60s; 0 shows only the memory. (default: 10s)",
        transform: UnitArgument.seconds
    )
    var duration = 10

    @Option(
        help: ArgumentHelp(
            "The node's martlet.debug. (default: beside this program, or in /usr/lib/debug)",
            valueName: "file"
        )
    )
    var symbols: String?

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func validate() throws {
        guard (0...NodeProfile.secondsMax).contains(duration) else {
            throw ValidationError("--duration must be from 0 to \(NodeProfile.secondsMax) seconds")
        }
        guard duration > 0 || (file == nil && symbols == nil) else {
            throw ValidationError("--duration 0 saves no profile: remove the file and --symbols")
        }
    }

    func run() async throws {
        if let file { try DebugCommand.requireAbsent(file) }
        let candidates = try symbolFiles()
        try await http.withClient { client in
            let profile = try await Progress.during("profiling") {
                try await client.profile(seconds: duration)
            }
            guard duration > 0 else { return show(profile, path: nil, hasSymbols: false) }
            let source = candidates.first { $0.buildID != nil && $0.buildID == profile.buildId }
            let names = try source?.functions(at: PprofEncoder.addresses(in: profile))
            let path = file ?? "martlet-cpu-\(profile.timeMs / 1_000).pprof"
            try DebugCommand.create(path, PprofEncoder.encode(profile, symbols: names ?? [:]))
            show(profile, path: path, hasSymbols: names != nil)
            guard names == nil else { return }
            Output.warn(
                "the profile has no function names: pass --symbols with the martlet.debug of build "
                    + (profile.buildId ?? "(unknown)")
            )
            throw ExitCode.degraded
        }
    }

    private func symbolFiles() throws(CommandFailure) -> [ELFFile] {
        do throws(FileError) {
            guard let symbols else {
                let program = try FileSystem.target(ofLink: "/proc/self/exe") ?? ""
                var files: [ELFFile] = []
                for path in [program, program + ".debug", "/usr/lib/debug/martlet.debug"]
                where try FileSystem.statusIfReachable(of: path) != nil {
                    files.append(try ELFFile(path))
                }
                return files.filter(\.hasSymbols)
            }
            if case let named = try ELFFile(symbols), named.hasSymbols { return [named] }
        } catch {
            throw Self.unusableSymbols("\(error)")
        }
        throw Self.unusableSymbols("\(symbols ?? "") has no symbol table")
    }

    private static func unusableSymbols(_ cause: String) -> CommandFailure {
        CommandFailure(
            failure: "cannot read the symbols",
            cause: cause,
            fix: "pass --symbols with the martlet.debug from the release's symbols-martlet-*.tar.gz"
        )
    }

    private func show(_ profile: NodeProfile, path: String?, hasSymbols: Bool) {
        let samples = profile.stacks.reduce(0) { $0 &+ $1.samples }
        let memory: [OutputValue]? = profile.memory?.map {
            ["subsystem": .text($0.subsystem), "bytes": .integer($0.bytes)]
        }
        let value: OutputValue = [
            "node": .text(profile.node), "file": .optional(path), "symbols": .flag(hasSymbols),
            "samples": .integer(samples), "lost_samples": .integer(profile.lostSamples),
            "resident_bytes": .integer(profile.residentBytes),
            "memory": memory.map(OutputValue.list) ?? .null,
        ]
        value.show(as: output.format) {
            if let path { Output.message("saved \(path) (\(Format.count(samples, "sample")))") }
            guard let uses = profile.memory else { return }
            Output.message("\(profile.node) has \(NumberText.size(profile.residentBytes)) resident")
            Table.showSection(
                ["SUBSYSTEM", "MEMORY"],
                uses.filter { $0.bytes > 0 }.map { [$0.subsystem, NumberText.size($0.bytes)] }
            )
        }
        if profile.memory == nil { Output.warn("\(profile.node) could not report its memory") }
        if profile.lostSamples > 0 {
            Output.warn("the node had no room for \(Format.count(profile.lostSamples, "sample"))")
        }
    }
}
