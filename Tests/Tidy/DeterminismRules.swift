/// What makes two runs of one seed differ, and may not stand where they must not.
///
/// Order of a `Set` or `Dictionary` has a rule of its own, in `HashWalk`. What text does not show,
/// `make verify STEPS=determinism` does: it compares the traces of seeds over builds and processes.
///
/// A word ends at a point, which is not so by Unicode's rules: hence the simple kind of boundary.
extension LineRule {
    private static let pure: Set<String> = ["Base", "Core", "Wire"]

    /// What converts text to dates and fractions for higher layers.
    private static let converters: Set<String> = ["Model/JSON"]

    /// What the simulator runs of the layer that carries effects out.
    static let simulated: Set<String> = [
        "EtcdFront", "KafkaFront", "Groups", "NodeRuntime/CoordinatorService", "Storage/Journal",
        "Storage/Replication", "Storage/Segments", "Storage/ValueFiles",
    ]

    /// The file through which async code reaches the system's clocks, tasks and randomness.
    private static let runtime = "Sources/Base/Environment/Runtime.swift"

    /// What the simulator runs besides `simulated`, most of it with async code.
    private static let features: Set<String> = [
        "Backup", "CacheFront", "NodeRuntime/Loop", "NodeRuntime/Sessions", "NodeRuntime/Tiering",
        "Operations/Administration", "Operations/NodeClient", "Operations/SystemKeyspaces",
        "Remote/ObjectStorage", "Services/BackupService", "Services/SchemaRegistry",
    ]

    static let determinism: [LineRule] = [
        LineRule(
            name: "time, tasks and randomness come from Runtime",
            layers: ["Verification"],
            modules: simulated.union(features),
            exemptPaths: [
                "Sources/Platform/Remote/ObjectStorage/Directory/",
                "Sources/Verification/Simulation/Core/TaskScheduler.swift",
            ],
            words: ["Task", "Clock", "Date", "NIODeadline", "andom", "shuffle", "UUID("],
            caught: [
                "Task { await run() }", "Task(priority: .low) {", "Task.immediate {",
                "let task = Task<Int, Never> {", "try await Task.sleep(for: pause)",
                "ContinuousClock.now", "SystemWallClock()", "Date().milliseconds", "Date.now",
                "NIODeadline.now()", "id ?? .random(in: 1...9)", "Int.random(in: 1...9)",
                "SystemRandomSource()", "nodes.randomElement()", "nodes.shuffled()", "UUID()",
            ],
            spared: [
                "Runtime.task { await run() }", "group.addTask {", ") -> Task<Void, Never> {",
                "Task.isCancelled", "Runtime.random(in: 1...9)", "Date(timeIntervalSince1970: 0)",
                "Int.random(in: 1...9, using: &random)",
            ]
        ) { line in
            String(line).replacing("Runtime.random", with: "").contains(
                #/
                \bTask(\ \{|\(|\.sleep|\.immediate) | =\ Task< | \bDate(\(\)|\.now) | \bNIODeadline\b
                | \b(Continuous|Suspending|System|SystemWall)Clock\b | \bSystemRandom | \bUUID\(\)
                | \.random\((in:|\))(?!.*using:) | \.(shuffled?|randomElement)\(\)
                /#.wordBoundaryKind(.simple)
            )
        },
        LineRule(
            name: "nothing waits or runs beside",
            layers: pure,
            exemptPaths: [runtime],
            words: ["async", "await", "Task", "Thread", "Dispatch", "Mutex", "Atomic"],
            caught: [
                "func vote() async {", "    await vote()", "    Task { vote() }",
                "    DispatchQueue.main.async { vote() }", "    let lock = Mutex(0)",
                "    let count = Atomic<Int>(0)", "    Thread.sleep(1)",
            ],
            spared: [
                "let asynchronous = 1", "var taskCount: Int", "let mutexes = names",
                "struct Dispatcher {",
            ]
        ) { line in
            line.contains(
                #/
                \basync\b | \bawait\b | \bTask\b\ *[.{(] | \bThread\b[.(] | \bDispatch[A-Z]\w*\b
                | \bMutex[<(] | \bAtomic[<(]
                /#.wordBoundaryKind(.simple)
            )
        },
        LineRule(
            name: "no clock",
            layers: pure,
            modules: simulated,
            exempt: converters,
            exemptPaths: [runtime],
            words: ["Date", "Clock", "clock_", "gettimeofday", "Timer", "time("],
            caught: [
                "let now = Date()", "let now = ContinuousClock.now",
                "let clock = SuspendingClock()",
                "clock_gettime(CLOCK_MONOTONIC, &time)", "gettimeofday(&now, nil)",
                "let deadline = Timer(5)", "let now = time(nil)",
            ],
            spared: ["mutating func advance(to time: GroupTime) {", "let update = Update(time: 4)"]
        ) { line in
            line.contains(
                #/
                \bDate[(.] | \b(Continuous|Suspending|UTC)Clock\b | \bclock_\w+\( | \bgettimeofday\(
                | \bTimer\( | \btime\(nil\)
                /#.wordBoundaryKind(.simple)
            )
        },
        LineRule(
            name: "no chance",
            layers: pure,
            modules: simulated,
            exemptPaths: [runtime],
            words: ["random", "shuffle", "UUID", "SystemRandom", "arc4random", "rand("],
            caught: [
                "let timeout = Int.random(in: 10...20)", "members.shuffle()",
                "let first = members.randomElement()", "let order = members.shuffled()",
                "let id = UUID()", "var generator = SystemRandomNumberGenerator()",
                "getrandom(&bytes, 8, 0)", "let key = arc4random()", "let die = rand()",
            ],
            // A generator that is handed in is fine: whoever seeds it can replay it.
            spared: [
                "let timeout = Int.random(in: 10...20, using: &random)",
                "var random: SeededRandom", "let operand = brand(x)",
            ]
        ) { line in
            line.contains(
                #/
                \.random\( | \.shuffled?\( | \.randomElement\( | \bUUID\( | \bgetrandom\(
                | \bSystemRandomNumberGenerator\b | \barc4random | \brand\(
                /#.wordBoundaryKind(.simple)
            ) && !line.contains("using: &")
        },
        LineRule(
            name: "no identity and no hash as a value",
            layers: pure,
            modules: simulated,
            words: ["hashValue", "Hasher(", "ObjectIdentifier", "Unmanaged"],
            caught: [
                "let order = key.hashValue", "var hasher = Hasher()",
                "let id = ObjectIdentifier(self)", "Unmanaged.passUnretained(self).toOpaque()",
            ],
            spared: ["func hash(into hasher: inout Hasher) {", "let hash = hashOfKeys"]
        ) { line in
            // A key of a table; HashWalk forbids using the table's order.
            !line.hasSuffix("{ hasher.combine(ObjectIdentifier(self)) }")
                && line.contains(
                    #/\.hashValue\b|\bHasher\(|\bObjectIdentifier\b|\bUnmanaged\b/#
                        .wordBoundaryKind(
                            .simple
                        )
                )
        },
        LineRule(
            name: "no fractions",
            layers: pure,
            exempt: converters,
            // A sorted set's scores are copied, and never computed.
            exemptPaths: [
                "Sources/Wire/Formats/RESPWire/KeyContents.swift",
                "Sources/Wire/Formats/RESPWire/RDB/",
            ],
            words: ["Double", "Float", "CGFloat"],
            caught: [
                "var load: Double", "let share = Float(count) / 2", "let x: Float64 = 1",
                "let y: CGFloat = 2", "let pi = Double.pi",
            ],
            spared: ["let doubled = 2 * count", "case Doubled", "let floating = true"]
        ) { line in
            line.contains(
                #/\b(Double|Float|Float16|Float32|Float64|CGFloat)\b/#.wordBoundaryKind(.simple)
            )
        },
        LineRule(
            name: "no errors of any type",
            layers: pure,
            exemptPaths: [runtime],
            words: ["any Error"],
            caught: ["func decode() throws(any Error) {", "case failed(any Error)"],
            spared: ["enum DecodeError: Error {"]
        ) { $0.contains(#/\bany Error\b/#.wordBoundaryKind(.simple)) },
        LineRule(
            name: "nothing happens when a value dies",
            layers: ["Core"],
            words: ["deinit", "weak ", "unowned"],
            caught: ["    deinit {", "weak var parent: Node?", "unowned let owner: Node"],
            spared: ["let weakest = replicas.first"]
        ) {
            $0.contains(#/^\ *deinit\b|\bweak\ (var|let)\b|\bunowned\b/#.wordBoundaryKind(.simple))
        },
        LineRule(
            name: "no way around the compiler's checks",
            layers: pure,
            exemptPaths: [runtime],
            words: ["@unchecked", "nonisolated(unsafe)", "@preconcurrency", "@_"],
            caught: [
                "final class Log: @unchecked Sendable {", "nonisolated(unsafe) var count = 0",
                "@preconcurrency import Glibc", "@_silgen_name(\"x\")",
            ],
            spared: ["struct Log: Sendable {", "let at_ = 1", "@_exported public import A"]
        ) { line in
            line.contains(
                #/@unchecked\b|\bnonisolated\(unsafe\)|@preconcurrency\b|@_(?!exported\ )\w+/#
                    .wordBoundaryKind(
                        .simple
                    )
            )
        },
        LineRule(
            name: "nothing is forced",
            layers: pure,
            words: ["!"],
            caught: [
                "let first = entries.first!", "let value = try! decode()", "let a = table[key]!.b",
                "let node = value as! Node", "let last = (a ?? b)!",
            ],
            spared: [
                "guard a != b else {", "if !isEmpty {", "return !(a && b)", "let text = \"no!\"",
            ]
        ) { line in
            // What is in quotes is text.
            let code = line.replacing(#/"[^"]*"/#, with: "")
            return code.contains(#/[\w)\]]!(?!=)|\b(try|as)!/#.wordBoundaryKind(.simple))
        },
    ]
}
