import Foundation

/// `Package.swift`'s table of modules, read as text.
struct ModuleTable {
    struct Module {
        let name: String

        /// The layer's folder in Sources.
        let layer: String
        let uses: Set<String>
        let products: Set<String>
        let hasTests: Bool

        var folder: String { "Sources/\(layer)/\(name)" }
    }

    private(set) var modules: [String: Module] = [:]

    init(manifest: String) {
        let table = manifest.components(separatedBy: "\"\"\"")[1]
        let rows = table.replacingOccurrences(of: "\n     ", with: " ").split(separator: "\n")
            .map { $0.split(separator: " ").map(String.init) }
        let names = Set(rows.compactMap(\.first))
        var layer = ""
        for row in rows where !row.isEmpty {
            guard !row[0].hasPrefix("[") else {
                layer = row[0].filter(\.isLetter)
                continue
            }
            let imports = Set(row.dropFirst().prefix { $0 != "|" })
            modules[row[0]] = Module(
                name: row[0],
                layer: layer,
                uses: imports.intersection(names),
                products: imports.subtracting(names),
                hasTests: row.contains("|")
            )
        }
    }

    static let current = ModuleTable(manifest: SourceFile.read("Package.swift"))

    /// The module and every module that it uses, however indirectly.
    func closure(of name: String) -> [Module] {
        var found: [String: Module] = [:]
        var open = [name]
        while let name = open.popLast() {
            guard found[name] == nil, let module = modules[name] else { continue }
            found[name] = module
            open += module.uses
        }
        return Array(found.values)
    }
}
