import Testing

/// What each layer, module and folder may import.
struct ImportTests {
    /// The folders of Sources, from the bottom up; each may import itself and those before it.
    private let layers = [
        "Base", "Core", "Wire", "Platform", "SDK", "Engine", "NodeAPI", "Features", "Fronts",
        "Server", "Verification", "Tooling", "CLI", "Programs",
    ]

    /// The lower layers that a layer must not import all the same.
    private let skippedLayers: [String: Set<String>] = [
        "Platform": ["Core"], "SDK": ["Core"], "Engine": ["SDK"],
        "Tooling": ["Engine", "Fronts", "Server", "Verification"],
    ]

    // What each layer may import from outside, besides FoundationEssentials and its declared packages.
    private let systemModules: [String: Set<String>] = [
        "Base": ["Darwin", "Glibc"],  // memcmp, memcpy and dlopen
        "Core": [], "Wire": [],
        "Engine": ["Dispatch", "Glibc", "Synchronization"],
        "NodeAPI": ["Dispatch", "Glibc", "Synchronization"],
        "Features": ["Glibc", "Synchronization"],
        "Tooling": ["Darwin", "Dispatch", "Glibc", "Synchronization"],
        "Platform": ["Darwin", "Dispatch", "Glibc", "Synchronization"],
        "Fronts": ["Synchronization"],
        "SDK": ["Darwin", "Dispatch", "Glibc", "Synchronization"],
        "Server": ["Dispatch", "Glibc", "Synchronization"],
        "Verification": ["Glibc", "Synchronization"],
        "CLI": ["Dispatch", "Glibc", "Synchronization"],
        "Programs": ["Dispatch", "Glibc", "Synchronization"],
    ]

    /// What a module or folder must not import although it is built anyway, and why.
    private static let boundaries: [(places: Set<String>, prefixes: [String], reason: String)] = [
        (
            ["Storage/Journal", "Storage/Encryption", "Storage/Replication"],
            ["MartletKeyspace", "MartletStreams"], "it serves any state machine"
        ),
        (
            [
                "NodeRuntime/ClusterMetrics", "NodeRuntime/CoordinatorService", "NodeRuntime/Loop",
                "NodeRuntime/Sessions", "NodeRuntime/Tiering", "Operations/Administration",
                "Operations/NodeClient", "Operations/SystemKeyspaces", "Services/BackupService",
                "CacheFront", "EtcdFront", "KafkaFront",
            ],
            ["NIO", "MartletSystemEnvironment"], "the simulator runs it"
        ),
        (
            ["Operator/OperatorCore", "Services/XDSProtocol"],
            ["AsyncHTTPClient", "MartletOperations", "MartletRemote", "MartletHost"],
            "it performs no I/O"
        ),
    ]

    private let statement =
        #/
        ^(?:@\w+\ )?(?:(?:public|internal|package|private|fileprivate)\ )?
        import\ (?:(?:struct|class|enum|func)\ )?(\w+)
        /#

    private func imports(of file: SourceFile) -> [(name: String, place: String)] {
        file.code(holding: ["import "]).compactMap { index, line in
            // Apple's platforms have FoundationEssentials only as a part of Foundation.
            let isFallback = index > 0 && file.line(index - 1) == "#else"
            if isFallback, line.hasSuffix("import Foundation") { return nil }
            return line.prefixMatch(of: statement).map { (String($0.1), file.place(index)) }
        }
    }

    private func importableLayers(from layer: String) -> Set<String> {
        Set(layers.prefix { $0 != layer } + [layer]).subtracting(skippedLayers[layer, default: []])
    }

    @Test func importsFollowTheManifestAndTheLayers() {
        let table = ModuleTable.current
        var faults: [String] = []
        for (name, files) in Dictionary(grouping: SourceFile.all, by: \.module) {
            guard let module = table.modules[name] else { continue }
            let importable = importableLayers(from: module.layer)
            let ours = table.closure(of: name).filter { importable.contains($0.layer) }.map(\.name)
            faults += module.uses.subtracting(ours).map { "\(name) must not use \($0)" }
            let allowed = Set(ours.map { "Martlet" + $0 }).union(module.products)
                .union(systemModules[module.layer, default: []])
                .union(["FoundationEssentials"])
            faults += files.flatMap(imports).filter { !allowed.contains($0.name) }
                .map { "\($0.place): \(name) (\(module.layer)) must not import \($0.name)" }
        }
        #expect(faults == [])
        #expect(Set(table.modules.values.map(\.layer)) == Set(layers))
    }

    @Test(arguments: boundaries)
    func foldersKeepTheirBoundaries(_ places: Set<String>, _ prefixes: [String], _ reason: String) {
        for place in places {
            let found = SourceFile.sources.filter { $0.isIn([place]) }.flatMap(imports)
            let faults = found.filter { prefixes.contains(where: $0.name.hasPrefix) }
            #expect(!found.isEmpty, "\(place) does not exist")
            #expect(faults.map(\.place) == [], "\(reason)")
        }
    }

    @Test func eachModuleLiesInItsLayersFolder() {
        let lying = Set(
            SourceFile.all.filter { $0.layer != "" }.map { "Sources/\($0.layer)/\($0.module)" }
        )
        let stated = ModuleTable.current.modules.values.map(\.folder)
        #expect(lying.subtracting(stated).sorted() == [])
    }

    @Test func everyFolderOfUnitTestsIsBuilt() {
        let folders = SourceFile.all.compactMap { (file) -> String? in
            let parts: [Substring] = file.path.split(separator: "/")
            guard parts.count > 3, parts[1] == "Unit" else { return nil }
            return String(parts[2])
        }
        let built = ModuleTable.current.modules.values.filter(\.hasTests).map { $0.name + "Tests" }
        #expect(Set(folders).subtracting(built) == [])
    }

    @Test(arguments: ["Operator", "Remote", "TerraformProvider"])
    func clientsOfOtherServersDoNotBuildTheEngine(_ name: String) {
        let used = ModuleTable.current.closure(of: name).map(\.name)
        #expect(Set(used).intersection([name, "Storage", "RaftCore"]) == [name])
    }

    /// The layers allow these edges, but each would tie a module to a large one for a type or two.
    @Test(arguments: [
        ("AdminAPI", "Mirroring"), ("CLISupport", "EtcdFront"), ("CLISupport", "Node"),
        ("Services", "Client"), ("Services", "Coordination"),
    ])
    func aModuleDoesNotBuild(_ name: String, _ other: String) {
        let used = ModuleTable.current.closure(of: name).map(\.name)
        #expect(ModuleTable.current.modules[other] != nil)
        #expect(Set(used).intersection([name, other]) == [name])
    }
}
