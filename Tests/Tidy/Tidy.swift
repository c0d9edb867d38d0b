import Foundation
import Testing

/// The code about the code: what STYLE.md forbids and the formatter cannot see.
///
/// Each test gathers every place that breaks its rule, so that one run names them all.
struct Tidy {
    /// What a place outside the rules may use, and why.
    ///
    /// An entry without a use is refused too.
    private let allowed: [(path: String, words: String, reason: String)] = [
        (
            "Sources/Platform/SystemEnvironment/BlockingQueue.swift", "@unchecked Sendable",
            "what waits for a thread: Swift has no condition variable of its own"
        ),
        (
            "Sources/Engine/NodeRuntime/Sessions/SharedBudget.swift", "@unchecked Sendable",
            "a buffer of atomics, which Array cannot hold"
        ),
        (
            "Sources/Features/CacheStore/CacheScripts/Sandbox.swift", "@unchecked Sendable",
            "a Lua state, which calls a caller's closure while the engine's lock is held"
        ),
        (
            "Sources/NodeAPI/Operations/NodeClient/NodeCall.swift", "@unchecked Sendable",
            "a task keeps a call that only the home shard uses"
        ),
        (
            "Sources/Fronts/CacheFront/StripedLock.swift", "@unchecked Sendable",
            "state under several locks, whereas a Mutex owns all that it guards"
        ),
        (
            "Sources/Fronts/EtcdFront/Sessions/EtcdSession.swift", "@unchecked Sendable",
            "HTTP/2 state that one event loop hands to another"
        ),
        (
            "Sources/Verification/Simulation/Core/TaskScheduler.swift", "@unchecked Sendable",
            "an executor whose jobs all run on the simulation's thread, which it asserts"
        ),
    ]

    @Test func functionsFitAScreenAndFilesHaveOneSubject() {
        let files = SourceFile.written.filter { $0.lineCount > 600 }
        #expect(files.map { "\($0.path): \($0.lineCount) lines" } == [])
        let functions = SourceFile.written.flatMap { file in
            file.functions.filter { $0.length > 70 }
                .map { "\(file.place($0.index)): \($0.name) has \($0.length) lines" }
        }
        #expect(functions == [])
    }

    @Test func coreNamesEveryCase() {
        expectNone(in: SourceFile.sources.filter { $0.layer == "Core" }, holding: ["default:"]) {
            $0.contains(/^ *default:/)
        }
    }

    @Test func failuresAreTyped() {
        let banned = [
            "as!", "try!", "fatalError(", "@unchecked Sendable", "nonisolated(unsafe)",
            "Task.detached", "preconditionFailure()",
        ]
        var used: Set<String> = []
        let shipped = SourceFile.written.filter { !$0.path.hasPrefix("Tests/") }
        expectNone(in: shipped, holding: banned + ["catch"]) { line, file in
            if line.contains(/catch *\{ *\}/) { return true }
            guard let word = banned.first(where: line.contains) else { return false }
            let entry = allowed.first { file.path.hasPrefix($0.path) && $0.words == word }
            if let entry { used.insert(entry.path + entry.words) }
            return entry == nil
        }
        let stale = allowed.filter { !used.contains($0.path + $0.words) }
        #expect(stale.map { "\($0.path) no longer uses \($0.words)" } == [])
    }

    /// CI runs only the build without assertions (docs/design/building.md), so code for the other would be untested.
    @Test func sourcesCompileAlikeWithAndWithoutAssertions() {
        expectNone(in: SourceFile.sources, holding: ["AssertConfiguration", "DEBUG"]) {
            $0.contains(/_is\w+AssertConfiguration|^ *#(if|elseif) .*DEBUG/)
        }
    }

    /// Mutants are patches in Tests/Mutants, which `Tools/mutants` applies to a scratch copy.
    @Test func sourcesContainNoMutants() {
        let places = SourceFile.all.filter { $0.path.hasPrefix("Sources/") }.flatMap { file in
            file.indices(holding: ["MARTLET_MUTANTS"]).map(file.place)
        }
        #expect(places == [])
    }

    @Test func commentsGiveReasons() {
        let banners = /\/\/ MARK|\bFIXME\b|\bXXX\b/
        let todo = /\bTODO\b/
        let dead =
            #/
            ^\ *//\ *(
            (let|var)\ \w+(:\ \S+)?\ =\  | func\ \w+\( | guard\ let\  | return\ \w+\(
            | import\ \w+$ | \}$
            )
            /#
        let words = [
            "MARK", "FIXME", "XXX", "TODO", "// let ", "// var ", "// func ", "// guard ",
            "// return ", "// import ", "// }",
        ]
        var faults: [String] = []
        for file in SourceFile.written where !file.path.hasPrefix("Tests/Tidy/") {
            for index in file.indices(holding: words) {
                let line = file.line(index)
                let isStale = line.contains(todo) && !line.contains(/TODO[^#]*#\d+/)
                if line.contains(banners) || line.contains(dead) || isStale {
                    faults.append("\(file.place(index)):\(line)")
                }
            }
        }
        #expect(faults == [])
    }

    @Test func testsDoNotSleep() {
        let folders = ["Tests/Robustness/", "Tests/Conformance/", "Tests/Snippets/", "Tests/Tidy/"]
        let tests = SourceFile.written.filter { file in
            file.path.hasPrefix("Tests/") && !folders.contains(where: file.path.hasPrefix)
        }
        expectNone(in: tests, holding: ["sleep("]) { line, file in
            let isVirtual =
                file.path.hasPrefix("Tests/Unit/ResilienceTests/")
                && (line.contains("clock.sleep(") || line.contains("func sleep("))
            return !isVirtual
                && line.contains(/\b(sleep|usleep|nanosleep)\(/.wordBoundaryKind(.simple))
        }
    }
}

extension Tidy {
    private func expectNone(
        in files: [SourceFile],
        holding words: [String],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ breaksRule: (Substring) -> Bool
    ) {
        expectNone(in: files, holding: words, sourceLocation: sourceLocation) { line, _ in
            breaksRule(line)
        }
    }

    private func expectNone(
        in files: [SourceFile],
        holding words: [String],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ breaksRule: (Substring, SourceFile) -> Bool
    ) {
        var faults: [String] = []
        for file in files where !file.path.hasPrefix("Tests/Tidy/") {
            for (index, line) in file.code(holding: words) where breaksRule(line, file) {
                faults.append("\(file.place(index)):\(line)")
            }
        }
        #expect(faults == [], sourceLocation: sourceLocation)
    }
}
