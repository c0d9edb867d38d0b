import Foundation
import Testing

/// What the SDK promises to the packages that depend on it.
struct SDKTests {
    private let clientModules = ModuleTable.current.closure(of: "Client")

    @Test func theClientBuildsNoServerCode() {
        let modules = clientModules
        #expect(Set(modules.map(\.name)).isSuperset(of: ["ClientCore", "Resilience", "Model"]))
        let server = modules.filter {
            !["Base", "Wire", "SDK"].contains($0.layer) && $0.name != "Host"
        }
        #expect(server.map(\.name) == [])
    }

    @Test func locksAndKeysNeedNoSystemLibraryAndNoLoadGenerator() {
        let modules = ModuleTable.current.closure(of: "Coordination")
        #expect(modules.filter(\.isSystemLibrary).map(\.name) == [])
        #expect(clientModules.filter(\.isSystemLibrary).map(\.name) == ["CCodecs"])
        let generators = Set(SourceFile.sources.filter { $0.path.contains("/Load/") }.map(\.module))
        #expect(!generators.isEmpty && generators.isDisjoint(with: clientModules.map(\.name)))
    }

    /// Apple's platforms have neither module, so each import needs a `canImport` of its own.
    @Test func theClientHasNoLinuxOnlyImport() {
        let names = Set(clientModules.map(\.name))
        var faults: [String] = []
        for file in SourceFile.all where names.contains(file.module) {
            for name in ["Glibc", "FoundationEssentials"] {
                for (index, _) in file.code(holding: ["import \(name)"])
                where index == 0 || !file.line(index - 1).hasSuffix("if canImport(\(name))") {
                    faults.append("\(file.place(index)): wrap it in #if canImport(\(name))")
                }
            }
        }
        #expect(faults == [])
    }

    @Test func theManifestCanBeUsedByVersion() {
        let manifest = SourceFile.read("Package.swift")
        #expect(manifest.contains(".library("))
        for word in ["branch:", "revision:", ".package(path:"] {
            #expect(!manifest.contains(word), "\(word) breaks or constrains dependent packages")
        }
    }

    /// Each Swift block of the SDK's manual and catalogs is part of a file that `swift test` compiles.
    ///
    /// Indentation, blank lines and imports are ignored. Blocks of a manifest are not checked.
    @Test func theManualsCodeIsCompiled() {
        let compiled = Self.files(in: ["Tests/Snippets", "Examples"], suffix: ".swift")
            .map { Self.normalized(SourceFile.read($0)) }
        var blockCount = 0
        var faults: [String] = []
        let folders = ["docs/sdk", "docs/services", "Sources/SDK", "Sources/Server"]
        for page in Self.files(in: folders, suffix: ".md") + ["README.md"] {
            for part in SourceFile.read(page).components(separatedBy: "```swift\n").dropFirst() {
                let block = Self.normalized(part.components(separatedBy: "```")[0])
                guard !block.contains(".package(url:"), !block.contains(".product(name:") else {
                    continue
                }
                blockCount += 1
                if !compiled.contains(where: { $0.contains(block) }) {
                    faults.append("\(page): not in Tests/Snippets: \(block.prefix(120))")
                }
            }
        }
        #expect(blockCount > 0)
        #expect(faults == [])
    }

    private static func normalized(_ code: String) -> String {
        let lines = code.split(separator: "\n").map { $0.drop { $0 == " " } }
            .filter { !$0.isEmpty && !$0.hasPrefix("import ") }
        return "\n" + lines.joined(separator: "\n") + "\n"
    }

    private static func files(in folders: [String], suffix: String) -> [String] {
        folders.flatMap { folder in
            let base = SourceFile.root.appendingPathComponent(folder).path
            let paths = FileManager.default.enumerator(atPath: base)?.compactMap { $0 as? String }
            return (paths ?? []).filter { $0.hasSuffix(suffix) }.sorted().map { "\(folder)/\($0)" }
        }
    }
}
